// gossamer simulate: virtual clients in one process.
#include <numeric>

#include "cli/commands.h"
#include "cli/federation.h"
#include "cli/model_files.h"
#include "cli/peers.h"
#include "cli/seeds.h"
#include "client/saved_states.h"
#include "client/trainers/personal_layers.h"
#include "core/error.h"
#include "server/tree_coordinator.h"
#include "simulation/shared_line.h"
#include "simulation/simulation.h"

namespace gossamer {

namespace {

struct Simulated {
  int exit_code = 0;
  bool stopped = false;  // by a signal, which is for all runs of the command
};

Simulated simulate_once(const CommandLine& line) {
  Federation federation(line);
  if (line.dry_run) return {print_plan(federation, client_state_budget(federation.options)), true};
  if (are_peers(federation.options)) {
    const int exit_code = simulate_peers(federation);
    return {exit_code, federation.stop.requested()};
  }
  const Options& options = federation.options;
  RunFolder folder = RunFolder::create(options);

  TrainerPool pool(options, *federation.data, trainer_threads(options));
  Simulation simulation(options, *federation.data, pool,
                        ClientStates(client_state_budget(options), folder.path() / "client_states.tmp"));

  const auto coordinator = simulation.with_energy(
      settling_data(federation, make_coordinator(options, federation.initial, link_times(options))));
  federation.hand_over();
  Place place;
  place.clock = "virtual";
  place.services.evaluate = [&](const Parameters& model) { return simulation.evaluate(model); };
  place.services.spilled_bytes = [&] { return simulation.states().spilled_bytes(); };
  if (saves_client_state(options, true))
    place.services.save_clients = [&](CheckpointWriter& writer) { simulation.states().save(writer); };
  if (clients_keep_state(options)) {
    place.restore_clients = [&, checkpoints = folder.checkpoint_dir()](const CheckpointReader& reader) {
      restore_simulated_states(options, reader, checkpoints, coordinator->version(), simulation.states());
    };
  }
  place.drive = [&](RunKeeper& keeper, const std::function<bool()>& stop_requested) {
    try {
      return simulation.run(*coordinator, keeper, stop_requested);
    } catch (const RunError&) {
      simulation.states().drop_file();  // on a disk that is full: room for the model
      throw;
    }
  };
  const int exit_code = run_federation(federation, *coordinator, std::move(folder), std::move(place));
  if (writes_client_models(federation, *federation.model->layout(), true)) {
    std::vector<ClientId> clients(static_cast<std::size_t>(options.integer("data.clients")));
    std::iota(clients.begin(), clients.end(), 0);
    save_client_models(federation, *federation.model, clients, [&](ClientId client) {
      return personal_part_in(*federation.model->layout(), simulation.states().copy(client).training);
    });
  }
  return {exit_code, federation.stop.requested()};
}

}  // namespace

int simulate_command(const CommandLine& line) {
  Simulated last;
  for (const Options& options : runs_by_seed(line.options)) {
    CommandLine one = line;
    one.options = options;
    last = simulate_once(one);
    if (last.exit_code != 0 || last.stopped) break;
  }
  return last.exit_code;
}

}  // namespace gossamer
