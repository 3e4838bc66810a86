#include "compression/model_codec.h"
#include "core/settings/run_kind.h"
#include "engine/rules/configuration_checks.h"
#include "simulation/device_model.h"

namespace gossamer {

void check_attack(const Options& options, const AlgorithmTraits& algorithm, RunsIn place) {
  if (options.text("attack.name") == "none") return;
  refuse_if(options.integer("attack.clients") > options.integer("data.clients"), options, "attack.clients",
            "expected at most " + setting_with_value(options, "data.clients"));
  if (!attack_estimates(options.text("attack.name"))) return;
  const std::string others = "; use attack.name = sign_flip, gaussian or label_flip";
  refuse_if(place == RunsIn::zmq, options, "attack.name",
            "bad clients train on the data of all of them, which no process of a fleet has" + others +
                ", or gossamer simulate");
  refuse_if(algorithm.client_state, options, "attack.name",
            "bad clients train for each other, and with " + setting_causing_client_state(options) +
                " each has a state of its own" + others);
  refuse_if(is_private_run(options), options, "attack.name",
            "bad clients train on each other's data, for which no noise is counted" + others);
}

void check_energy(const Options& options, RunsIn place) {
  if (!options.flag("energy.modelled") || place != RunsIn::simulation) return;
  const std::string budget = "energy.budget_j, as a setting or in devices.trace: ";
  if (has_aggregator_tree(options) && DeviceModel(options).has_budgets())
    refuse(budget +
           "topology.name = tree cannot be resumed without some of its clients; use parameter_server, or no "
           "budget");
  if (sends_differences(options) && DeviceModel(options).has_budgets())
    refuse(budget + "with " + setting_with_value(options, "compression.down") +
           " a resumed run sends whole models, and so empties other devices; use fp16, bf16, int8 or none");
}

}  // namespace gossamer
