#include "engine/simulate.h"

#include <string>
#include <utility>

#include "client/state/saved_states.h"
#include "core/error.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "engine/coordinators.h"
#include "server/strategy/strategy.h"
#include "simulation/peer_loop.h"
#include "simulation/shared_line.h"

namespace gossamer {
namespace {

constexpr const char* kStoppedBySignal = "signal";

void set_client_restorer(ClientStates& states, Driving& driving, const Options& options,
                         const RunFolder& folder, const VersionedModel& subject) {
  driving.restore_clients = [&, checkpoints = folder.checkpoint_dir()](const CheckpointReader& reader) {
    restore_simulated_states(options, *subject.model()->layout, reader, checkpoints, subject.version(),
                             states);
  };
}

void set_client_saver(ClientStates& states, Driving& driving, std::function<void()> prepare) {
  driving.services.save_clients = [&states, prepare = std::move(prepare)](CheckpointWriter& writer) {
    prepare();
    states.save(writer);
  };
  driving.services.checkpoint_bytes = [&states] { return states.resident_bytes() + states.spilled_bytes(); };
}

// Returns whether the run ends with this round, with or without a stop.
bool is_last_round(const Options& options, const RoundMetrics& round) {
  const double target = options.real("run.target_accuracy");
  return round.round >= options.integer("run.rounds") ||
         (target > 0 && round.test_accuracy && *round.test_accuracy >= target &&
          round.round >= pruning_plan(options).end_round);
}

}  // namespace

ClientStates client_states_in(const RunFolder& folder, const Options& options) {
  return {client_state_budget(options), folder.path() / "client_states.tmp"};
}

RunResult simulate(RunSetup& setup, RunFolder folder, SimulatedClients& clients, SimulationRules rules) {
  const Options& options = setup.options;
  ClientStates& states = clients.states();
  EventLoop loop(options, clients, update_lengths(options, clients.shards()));
  const auto coordinator = loop.with_energy(choose_coordinator(setup, {.link_times = link_times(options)}));

  const bool saves_at_stop = CheckpointSchedule(options).enabled();
  Round recorded = 0;  // the last recorded round; lags the version while clients evaluate
  const auto can_save = [&] {
    return coordinator->can_save() && coordinator->version() == recorded && !clients.has_changed();
  };
  // A private run has paid for its open round, so it completes that.
  const bool is_private = is_private_run(options);
  clients.should_stop = [&] {
    return setup.stop_requested() && (!saves_at_stop || (!is_private && can_save()));
  };
  if (saves_at_stop) {
    loop.stop_after_round(
        [&](const RoundMetrics& round) { return setup.stop_requested() && !is_last_round(options, round); });
  }

  Driving driving;
  driving.clock = "virtual";
  driving.services.spilled_bytes = [&] { return states.spilled_bytes(); };
  driving.services.recorded = [&](const RoundMetrics& round) {
    recorded = round.round;
    clients.begin_round();
  };
  if (rules.has_loop_states || clients_keep_state(options)) {
    set_client_saver(states, driving, [&] { clients.finish_training(); });
    set_client_restorer(states, driving, options, folder, *coordinator);
  }
  driving.drive = [&](RunKeeper& keeper) -> std::string {
    if (keeper.end() != nullptr) return keeper.end();
    recorded = coordinator->version();
    std::string stopped_by = kStoppedBySignal;
    try {
      stopped_by = loop.run(*coordinator, keeper, clients.should_stop);
    } catch (const SimulationStopped&) {
    } catch (const StrategyError&) {
      if (saves_at_stop && can_save()) keeper.save_now(*coordinator);
      throw;
    } catch (const RunError&) {
      states.drop_file();  // frees room for the model if the disk is full
      throw;
    }
    if (saves_at_stop && can_save()) keeper.save_now(*coordinator);
    return stopped_by;
  };
  return run_to_end(setup, *coordinator, std::move(folder), std::move(driving));
}

RunResult simulate(RunSetup& setup, RunFolder folder, VirtualPeers& peers, ClientStates* states) {
  PeerLoop loop(setup.options, *setup.initial->layout, peers);
  PeerCoordinator coordinator(setup.options, setup.initial);
  Driving driving;
  driving.clock = "virtual";
  driving.examples_of_peers = std::bind_front(&VirtualPeers::examples, &peers);
  if (states != nullptr) {
    driving.services.spilled_bytes = [&] { return states->spilled_bytes(); };
    set_client_saver(*states, driving, [] {});
    set_client_restorer(*states, driving, setup.options, folder, coordinator);
  }
  driving.drive = [&](RunKeeper& keeper) -> std::string {
    try {
      std::string stopped_by = loop.run(coordinator, keeper, setup.stop_requested);
      if (states != nullptr && coordinator.can_save()) keeper.save_now(coordinator);
      return stopped_by;
    } catch (const SimulationStopped&) {
      return kStoppedBySignal;
    }
  };
  return run_to_end(setup, coordinator, std::move(folder), std::move(driving));
}

}  // namespace gossamer
