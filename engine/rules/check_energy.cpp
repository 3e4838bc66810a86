#include "compression/model_codec.h"
#include "engine/rules/configuration_checks.h"
#include "simulation/device_model.h"

namespace gossamer {

void check_energy(const Options& options, const Topology& topology, RunsIn place) {
  if (!options.flag("energy.modelled")) return;
  const std::string chosen = "energy.modelled = true: ";
  const std::string where = "topology.name = " + options.text("topology.name");
  if (place == RunsIn::mpi || place == RunsIn::zmq)
    refuse(chosen + "joules are modelled on the virtual clock; use gossamer simulate, or leave [energy] out");
  if (topology.kind() != TopologyKind::server)
    refuse(chosen + "the radio of peers (" + where + ") is not modelled; use parameter_server or tree");
  if (options.text("privacy.mechanism") != "none")
    refuse(chosen + "energy figures reveal who took part with how many examples, which privacy.mechanism = " +
           options.text("privacy.mechanism") + " hides; leave one of them out");
  if (place == RunsIn::simulation && options.text("topology.name") == "tree" &&
      DeviceModel(options).has_budgets())
    refuse("energy.budget_j, as a setting or in devices.trace: " + where +
           " cannot be resumed without some of its clients; use parameter_server, or no budget");
  if (place == RunsIn::simulation && sends_differences(options) && DeviceModel(options).has_budgets())
    refuse("energy.budget_j, as a setting or in devices.trace: with compression.down = " +
           options.text("compression.down") +
           " a resumed run sends whole models, and so empties other devices; use fp16, bf16, int8 or none");
}

}  // namespace gossamer
