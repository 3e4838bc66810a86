#include "server/phases/registry.h"

#include <algorithm>
#include <utility>

#include "core/error.h"
#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "core/tensors/value_range.h"
#include "core/text/text.h"
#include "server/phases/answer_bundle.h"
#include "server/phases/evaluation.h"
#include "server/phases/scaling.h"

namespace gossamer {
namespace {

// Returns why the sync modes of `key` rule out phases. Like the functions below, returns "" if nothing does.
std::string obstacle_in_modes(const Options& options, const std::string& key) {
  const std::string& modes = options.text(key);
  if (std::ranges::all_of(split(modes),
                          [](const std::string& mode) { return kind_of_sync(mode) == SyncKind::lockstep; }))
    return {};
  // A sync.mode that is given() but not changed() comes from the algorithm's preset, so blame the algorithm.
  if (key == "sync.mode" && options.given(key) && !options.changed(key))
    return "with algorithm.name = " + options.text("algorithm.name") +
           " no round begins and ends for all; use algorithm.name = fedavg";
  return "with " + key + " = " + modes + " no round begins and ends for all; use " + key + " = bsp";
}

std::string obstacle_to_phases(const Options& options) {
  if (std::string why = obstacle_in_modes(options, "sync.mode"); !why.empty()) return why;
  if (!has_root_server(options) || options.integer("server.shards") > 1)
    return "one server asks the clients; use topology.name = parameter_server or tree, with server.shards = "
           "1";
  return has_aggregator_tree(options) ? obstacle_in_modes(options, "topology.tree.sync") : "";
}

bool has_scaling_phase(const Options& options) {
  return options.schema().find("data.standardize") != nullptr &&
         options.raw("data.standardize") == "shared" && can_ask_clients(options);
}
bool has_evaluation_phase(const Options& options) { return evaluates_at_clients(options); }

}  // namespace

RoundPhases make_round_phases(const Options& options, const ParameterLayout& layout, PhaseInputs inputs) {
  RoundPhases phases;
  if (inputs.features > 0 && has_scaling_phase(options))
    phases.push_back(make_scaling_phase(inputs.features, std::move(inputs.scale),
                                        numeric_columns(options, inputs.features)));
  if (has_line_search(options)) phases.push_back(make_line_search_phase(options, layout));
  if (has_calibration(options) && !range_tensors(layout).empty())
    phases.push_back(make_calibration_phase(options, layout));
  if (has_evaluation_phase(options)) phases.push_back(make_evaluation_phase(options, layout, inputs.classes));
  return phases;
}

bool has_round_phases(const Options& options) {
  return has_scaling_phase(options) || has_line_search(options) || has_evaluation_phase(options) ||
         has_calibration(options) || has_secure_aggregation(options);
}

std::uint64_t most_answer_bytes(const Options& options, std::size_t features, std::int64_t classes) {
  if (!has_round_phases(options)) return 0;
  std::uint64_t most = 256;  // room for a few numbers
  if (has_scaling_phase(options)) most = std::max<std::uint64_t>(most, FeatureSums::most_bytes(features));
  if (has_evaluation_phase(options)) most = std::max<std::uint64_t>(most, SiteReport::most_bytes(classes));
  if (has_calibration(options)) most = std::max<std::uint64_t>(most, kMostRanges * sizeof(ValueRange));
  if (!has_aggregator_tree(options)) return most;
  return most_bundle_bytes(options.integer("data.clients"), most);
}

bool can_ask_clients(const Options& options) { return obstacle_to_phases(options).empty(); }

void check_round_phase(const Options& options, const std::string& cause, const std::string& otherwise) {
  const std::string why = obstacle_to_phases(options);
  if (why.empty()) return;
  const std::string remedy = otherwise.empty() ? "" : ", or " + otherwise;
  throw Coded(ConfigError(cause + " = " + options.raw(cause) + ": " + why + remedy),
              {FailureCode::setting, cause});
}

}  // namespace gossamer
