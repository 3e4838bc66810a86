#include "engine/site/loop_site.h"

#include "core/settings/run_kind.h"
#include "engine/settings/adoption.h"
#include "engine/settings/configuration.h"
#include "engine/settings/foreign_loop.h"

namespace gossamer {

void check_joining_options(const Options& options, bool evaluates) {
  check_foreign_loop(options, {.side = ForeignLoop::Side::client, .evaluates = evaluates});
  if (const std::string& out = options.text("model.out"); !out.empty())
    throw ConfigError("model.out = " + out + ": the loop loads the final model at the end; leave it out");
  if (evaluates_at_clients(options) && options.text("data.target") == "number")
    throw ConfigError(
        "server.evaluate = clients: a loop reports an accuracy, which data.target = number does not have; "
        "use server or never");
  if (options.integer("client.id") >= 0) return;
  if (has_aggregator_tree(options))
    throw ConfigError(
        "client.id = -1: topology.name = tree needs it to find a client's aggregator; give one");
  if (!options.text("client.state_dir").empty())
    throw ConfigError("client.id = -1: client.state_dir keeps the state under a client's id; give one");
}

Options resolve_joining_options(Options options, const RunDescription& run, bool evaluates) {
  check_joining_options(options, evaluates);
  if (has_example_noise(options) && !run.tensors_only)
    throw ConfigError(
        "privacy.placement = example: this server's guarantee is for Gossamer's own training loop; other "
        "loops need gossamer.serve(), gossamer_serve() or server.tensors_only = true");
  resolve(options, RunsIn::zmq);
  check_joining_options(options, evaluates);  // again, for the values that presets have set
  check_site_matches_server(options, ParameterLayout(run.tensors), run);
  list_loop_privacy_assumptions(options);
  return options;
}

}  // namespace gossamer
