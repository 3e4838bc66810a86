#include "cli/run/dry_run.h"

#include <algorithm>
#include <iostream>

#include "cli/peers.h"
#include "cli/stages/pipelines.h"
#include "cli/stages/split_run.h"
#include "compression/model_codec.h"
#include "core/settings/config_file.h"
#include "core/settings/sync_kind.h"
#include "engine/rules/notices.h"
#include "models/files/described_model.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

// Returns lines that say how the run's rounds may differ from the planned one.
std::string limits_of_plan(const Options& options) {
  std::string lines;
  if (!in_lockstep(options))
    lines += "# sync.mode = " + options.text("sync.mode") + ": this plan is for a synchronous round\n";
  for (const std::string key : {"devices.jitter", "devices.drawn", "devices.slow_step_probability",
                                "devices.availability", "network.loss"}) {
    if (options.changed(key)) lines += "# " + key + ": a round may take longer than this plan says\n";
  }
  return lines;
}

}  // namespace

std::string settings_text(const ProgramRun& run) {
  return run.verbosity > 0 ? config_text(run.options) : short_config_text(run.options);
}

int print_plan(const Federation& federation, std::uint64_t state_budget) {
  const Options& options = federation.options;
  announce_choices(options);
  // Validate model.initial, which pipelines and split learning have not read yet.
  if (const std::string& file = options.text("model.initial"); !file.empty())
    static_cast<void>(inspect_model_file(file));
  if (is_pipelined(options)) return print_pipeline_plan(federation);
  const DeviceModel devices(options);
  if (is_split_learning(options)) {
    std::cout << settings_text(federation) << split_plan_text(federation);
    return 0;
  }
  const ParameterLayout& layout = *federation.initial->layout;
  warn_if_nothing_is_compressed(options, layout);
  const std::int64_t clients = options.integer("data.clients");
  Seconds slowest = 0;
  for (ClientId client = 0; client < std::min<ClientId>(clients, 1000); ++client)
    slowest = std::max(slowest, devices.training_seconds(federation.data->examples(client), client, 1));
  if (!are_peers(options)) {
    const std::string plan = plan_of_round(options, layout, slowest, state_budget);
    std::cout << settings_text(federation) << plan << limits_of_plan(options);
    return 0;
  }
  const PeerPlan plan = plan_of_peers(options, *federation.model, *federation.data);
  std::cout << settings_text(federation) << "# a round: " << clients << " peers, " << layout.size()
            << " floats a model\n"
            << "# bytes_up " << (plan.known ? "" : "at most ") << plan.bytes << ", bytes_down "
            << (plan.known ? "" : "at most ") << plan.bytes << '\n'
            << (plan.form.empty() ? "" : "# compressed sums: " + plan.form + '\n') << "# virtual time "
            << (plan.known ? "about " : "at most ") << slowest + plan.exchange << " s\n"
            << "# memory: a model, an update and what comes in from neighbours for each peer of a process"
            << (sends_differences(options) ? ", and a copy of its model and of each neighbour's\n" : "\n")
            << limits_of_plan(options);
  return 0;
}

}  // namespace gossamer
