// gossamer simulate: virtual clients in one process.
#include <numeric>

#include "cli/commands.h"
#include "cli/dry_run.h"
#include "cli/federation.h"
#include "cli/model_files.h"
#include "cli/peers.h"
#include "cli/seeds.h"
#include "client/saved_states.h"
#include "client/trainers/personal_layers.h"
#include "core/error.h"
#include "engine/coordinators.h"
#include "simulation/shared_line.h"
#include "simulation/simulation.h"

namespace gossamer {

namespace {

void simulate_server(Federation& federation) {
  const Options& options = federation.options;
  RunFolder folder = RunFolder::create(options);
  TrainerPool pool(options, *federation.data, trainer_threads(options));
  Simulation simulation(options, *federation.data, pool,
                        ClientStates(client_state_budget(options), folder.path() / "client_states.tmp"));
  const auto coordinator =
      simulation.with_energy(choose_coordinator(federation, {.link_times = link_times(options)}));
  federation.evaluate_by([&](const Parameters& model) { return simulation.evaluate(model); });

  Driving driving;
  driving.clock = "virtual";
  driving.services.spilled_bytes = [&] { return simulation.states().spilled_bytes(); };
  if (saves_client_state(options, true))
    driving.services.save_clients = [&](CheckpointWriter& writer) { simulation.states().save(writer); };
  if (clients_keep_state(options)) {
    driving.restore_clients = [&, checkpoints = folder.checkpoint_dir()](const CheckpointReader& reader) {
      restore_simulated_states(options, reader, checkpoints, coordinator->version(), simulation.states());
    };
  }
  driving.drive = [&](RunKeeper& keeper) {
    try {
      return simulation.run(*coordinator, keeper, federation.stop_requested);
    } catch (const RunError&) {
      simulation.states().drop_file();  // on a disk that is full: room for the model
      throw;
    }
  };
  const RunResult result = run_to_end(federation, *coordinator, std::move(folder), std::move(driving));
  federation.report(result);
  if (!writes_client_models(federation, *federation.model->layout(), true)) return;
  std::vector<ClientId> clients(static_cast<std::size_t>(options.integer("data.clients")));
  std::iota(clients.begin(), clients.end(), 0);
  save_client_models(federation, *federation.model, result, clients, [&](ClientId client) {
    return personal_part_in(*federation.model->layout(), simulation.states().copy(client).training);
  });
}

}  // namespace

int simulate_command(const CommandLine& line) {
  for (const Options& options : runs_by_seed(line.options)) {
    CommandLine one = line;
    one.options = options;
    Federation federation(one);
    if (line.dry_run) return print_plan(federation, client_state_budget(federation.options));
    if (are_peers(federation.options)) {
      simulate_peers(federation);
    } else {
      simulate_server(federation);
    }
    if (federation.stop.requested()) break;  // a signal is for all runs of the command
  }
  return 0;
}

}  // namespace gossamer
