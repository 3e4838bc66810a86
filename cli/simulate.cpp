// gossamer simulate: virtual clients in one process.
#include <cstdlib>
#include <numeric>

#include "cli/commands.h"
#include "cli/experiment/child.h"
#include "cli/federation.h"
#include "cli/peers.h"
#include "cli/run/dry_run.h"
#include "cli/run/model_files.h"
#include "cli/run/seeds.h"
#include "cli/stages/pipelines.h"
#include "cli/stages/split_run.h"
#include "client/trainers/personal_layers.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/system/launcher.h"
#include "engine/coordinators.h"
#include "engine/simulate.h"
#include "simulation/pool_evaluator.h"
#include "simulation/pooled_clients.h"

namespace gossamer {

namespace {

void simulate_server(Federation& federation) {
  const Options& options = federation.options;
  TrainerPool pool(options, *federation.data, trainer_threads(options));  // its refusals leave no folder
  RunFolder folder = RunFolder::create(options);
  PooledClients clients(options, *federation.data, pool, client_states_in(folder, options));
  PoolEvaluator evaluator(pool, federation.data->test());
  federation.evaluate_by([&](const Parameters& model) { return evaluator.evaluate(model); });
  const RunResult result = simulate(federation, std::move(folder), clients);
  federation.report(result);
  if (!writes_client_models(federation, *federation.model->layout(), true)) return;
  std::vector<ClientId> ids(static_cast<std::size_t>(options.integer("data.clients")));
  std::iota(ids.begin(), ids.end(), 0);
  save_client_models(federation, *federation.model, result, ids, [&](ClientId client) {
    return personal_part_in(clients.states().copy(client).training);
  });
}

// A script in between may give each copy a run of its own.
void check_launch() {
  const auto launch = find_launch();
  if (!launch || launch->copies == 1 || std::getenv(experiment::kRunVariable) != nullptr) return;
  const std::string problem = launch->describe() +
                              ", and each simulates a run of its own; use mpirun with gossamer train for one "
                              "run on all ranks, or unset that variable for separate runs";
  if (!launch->is_indirect()) throw ConfigError(problem);
  if (launch->rank == 0) log_warning(problem);
}

}  // namespace

int simulate_command(const CommandLine& line) {
  check_launch();
  for (const Options& options : runs_by_seed(line.options)) {
    CommandLine one = line;
    one.options = options;
    Federation federation(one);
    if (line.dry_run) return print_plan(federation, client_state_budget(federation.options));
    if (is_pipelined(federation.options)) {
      simulate_stages(federation);
    } else if (is_split_learning(federation.options)) {
      simulate_split(federation);
    } else if (are_peers(federation.options)) {
      simulate_peers(federation);
    } else {
      simulate_server(federation);
    }
    if (federation.stop.requested()) break;  // a signal is for all runs of the command
  }
  return 0;
}

}  // namespace gossamer
