#include "engine/settings/foreign_loop.h"

#include <algorithm>

#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/settings/configuration.h"
#include "server/keeper/privacy_limits.h"

namespace gossamer {

std::optional<EffectInForeignLoop> effect_in_foreign_loop(const OptionSchema& schema,
                                                          const OptionSpec& spec) {
  if (spec.is_in_any(Mode::built_in)) return EffectInForeignLoop::built_in;
  if (spec.is_in_any(Mode::advice)) return EffectInForeignLoop::advice;
  for (const Feature& feature : feature_table()) {
    if (!feature.name.starts_with("foreign_loop")) continue;
    for (const Requirement& requirement : feature.requirements) {
      if (!requirement.keys.empty() &&
          std::ranges::contains(constrained_settings(requirement, schema), &spec))
        return EffectInForeignLoop::limited;
    }
  }
  return spec.is_in_any(Mode::loop) ? std::optional(EffectInForeignLoop::honoured) : std::nullopt;
}

void check_foreign_loop(const Options& options, ForeignLoop loop) {
  const bool at_server = loop.side != ForeignLoop::Side::client;
  const bool simulates = loop.side == ForeignLoop::Side::simulation;
  check_feature(options, "foreign_loop");
  if (has_example_noise(options)) check_feature(options, "foreign_loop_with_dp_sgd");
  if (!simulates) check_feature(options, "foreign_loop_in_fleet");  // refuses peers outside a simulation
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server)
    check_feature(options, "foreign_loop_among_peers");
  const std::string side = at_server ? "foreign_loop_server" : "foreign_loop_client";
  if (!loop.evaluates) check_feature(options, (simulates ? "foreign_loop" : side) + "_without_evaluation");
  check_feature(options, side);
  refuse_if(at_server && options.text("pruning.method") == "filters", options, "pruning.method",
            "needs to know the layer that reads each filter; use pruning.method = magnitude");
  refuse_if(simulates && options.changed("run.seeds"), options, "run.seeds",
            "a loop simulates one run at a time, with its run.seed; leave it out");
}

void resolve_for_loop(Options& options, RunsIn place, bool evaluates) {
  const ForeignLoop loop{
      .side = place == RunsIn::simulation ? ForeignLoop::Side::simulation : ForeignLoop::Side::server,
      .evaluates = evaluates};
  choose_for_own_loop(options, evaluates);
  withdraw_guesses_of_data(options, place);
  check_foreign_loop(options, loop);  // first, since the advice of resolve() is for built-in models
  const bool has_lots = has_example_noise(options);
  for (const std::string key : {"privacy.sampling_rate", "privacy.lot_size"}) {
    if (has_lots && options.real(key) == 0)
      refuse(
          key +
          " is missing: DP-SGD must not take it from the data; for about 5,000 examples per client, give " +
          "privacy.sampling_rate = 0.04 and privacy.lot_size = 200, their product");
  }
  resolve(options, place);
  check_foreign_loop(options, loop);  // again, for the values that presets have set
  list_loop_privacy_assumptions(options);
}

void list_loop_privacy_assumptions(Options& options) {
  for (const char* promise : kLoopPromises) set_not_covered(options, promise, has_example_noise(options));
}

std::vector<std::string> advisory_keys(const Options& options) {
  std::vector<std::string> keys;
  for (const OptionSpec& spec : options.schema().specs()) {
    const bool applies = spec.choosers.empty() || options.raw(spec.choosers.front()) == spec.method;
    if (applies && spec.is_in_any(Mode::advice)) keys.push_back(spec.key);
  }
  return keys;
}

}  // namespace gossamer
