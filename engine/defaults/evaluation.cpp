#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "engine/defaults/defaults.h"
#include "pipeline/plan.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

bool has_all_data(const Options& options, RunsIn place) {
  return place == RunsIn::simulation || place == RunsIn::mpi || has_pooled_data(options);
}

}  // namespace

void choose_evaluation_of_personal_layers(Options& options) {
  if (options.text("model.personal").empty()) return;
  const bool can_ask =
      !has_noise_placement(options) && has_parameter_server(options) && options.integer("server.shards") == 1;
  options.set_default("server.evaluate", can_ask ? "clients" : "never",
                      "the server has no client's personal layers");
}

const char* evaluation_without_clients(const Options& options, RunsIn place) {
  const bool may_have_data = has_all_data(options, place) || place == RunsIn::anywhere;
  return may_have_data && !is_private_run(options) && options.text("model.personal").empty() ? "server"
                                                                                             : "never";
}

bool stand_in_for_sites(Options& options, RunsIn place) {
  if (!options.flag("data.own") || can_ask_clients(options) || options.flag("server.tensors_only") ||
      is_private_run(options) || is_pipelined(options) || is_split_learning(options))
    return false;
  // These settings need each client's own evaluation. With them keep server.evaluate, which is refused later.
  const bool is_per_client = options.changed("model.personal") || options.changed("data.client_test") ||
                             options.changed("server.evaluate_fraction");
  const bool asks_for_metrics = evaluates_at_clients(options);
  if (has_all_data(options, place)) {
    if (asks_for_metrics && !is_per_client)
      options.fit("server.evaluate", "server", "these rounds cannot ask the sites");
    return true;
  }
  if (place == RunsIn::anywhere) return options.changed("data.shared_scale");
  if (options.raw("data.standardize") == "shared" && asks_for_metrics)
    check_round_phase(
        options, "server.evaluate",
        "set both server.evaluate = never and data.standardize = true, which ask the sites for nothing");
  return false;
}

}  // namespace gossamer
