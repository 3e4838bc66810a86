// The order in which events and commits reach the journal, the run's folder and the coordinator.
#include <algorithm>
#include <set>

#include "compression/model_codec.h"
#include "core/logging.h"
#include "server/transport_driver.h"

namespace gossamer {

// An earlier process may have been killed in the middle of a round.
void TransportDriver::take_up(Journal& journal) {
  Replayed before = replay(journal, *coordinator_, *keeper_);
  journal_ = &journal;
  time_offset_ = std::max(time_offset_, before.now);
  start_ = Clock::now();
  begun_ = before.begun;
  deadline_ = before.deadline;
  const std::vector<ClientId> present = coordinator_->present();
  std::set<ClientId> clients(present.begin(), present.end());
  if (begun_) {
    returning_.expect(std::move(clients));
  } else {
    for (const ClientId client : clients) tell(Left{client, "the server was started again"});
  }
  perform(before.left);
  if (begun_ && !finish_)
    log_info("going on inside round " + std::to_string(coordinator_->progress().round) + " with " +
             std::to_string(present.size()) + " clients, once they are back");
}

Actions TransportDriver::tell(Event event) {
  const Seconds at = now();
  if (journal_ != nullptr) {
    renew_key(at);
    journal_->add(event, at);
  }
  return coordinator_->handle(std::move(event), at);
}

// One key per event: if the journal loses its end, another sum gets other noise.
void TransportDriver::renew_key(Seconds at) {
  if (!journal_->ledger_origin()) return;
  const Keyed keyed{make_noise_key()};
  journal_->add(keyed, at);
  coordinator_->handle(keyed, at);
}

Actions TransportDriver::record(const Commit& commit) {
  deadline_.reset();
  encoder_ = ModelEncoder(run_id_);  // lets go of the model before
  // The accuracy of a noisy model is a release, so its key has to survive a power failure.
  if (journal_ != nullptr && journal_->ledger_origin()) journal_->sync();
  if (!settings_.shared_checkpoint_dir.empty() && CheckpointSchedule(options_).due(commit.metrics.round)) {
    // An earlier job may have left files of this round, with other ranks.
    remove_checkpoint(settings_.shared_checkpoint_dir, commit.metrics.round);
    save_remote_states(commit.metrics.round);
  }
  const auto accuracy = keeper_->commit(commit, *coordinator_);
  // Without an entry, a replay repeats this commit and ends here too.
  if (keeper_->end() != nullptr) return {Finish{true, keeper_->end()}};
  const Seconds at = now();  // the next round begins after the evaluation
  if (journal_ != nullptr) {
    renew_key(at);
    journal_->committed(keeper_->last(), coordinator_->roll_call(), at,
                        mark_of(coordinator_->model()->values));
  }
  return coordinator_->committed(accuracy, at);
}

}  // namespace gossamer
