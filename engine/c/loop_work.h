#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <span>

#include "client/attacks/forgery.h"
#include "client/state/client_states.h"
#include "engine/c/request_queue.h"

namespace gossamer {

// Hands a simulated client's training or evaluation to the user's loop as a request, and collects the answer.
// Used by the run's thread.
class LoopWork {
 public:
  // The arguments must outlive this object. `examples` has each client's number of examples.
  LoopWork(const Options& options, RequestQueue& queue, std::span<const std::int64_t> examples);

  // Returns a client's number of examples for the virtual clock. A client without any counts like the
  // smallest other client, or an asynchronous server would ask it again and again at one instant.
  std::int64_t examples(ClientId client) const {
    return std::max(examples_[static_cast<std::size_t>(client)], fewest_examples_);
  }
  // Queues the request for `work`, whose model must own its memory.
  RequestQueue::Ticket ask(Assignment work, const ClientStates& states);
  // Waits for the loop's answer. A failure, or one error too many in a row, gives a Fault that names client
  // and round. Throws SimulationStopped if the loop closes or `gives_up` returns true.
  LoopAnswer wait(RequestQueue::Ticket ticket, const Assignment& work,
                  const std::function<bool()>& gives_up = {});
  // These two serve VirtualClients. A loop whose first update reports no samples is not waited for again, so
  // that its updates need not stay in memory until they are due.
  bool may_report_samples() const noexcept { return reports_samples_.value_or(true); }
  std::int64_t reported_samples(RequestQueue::Ticket ticket, const std::function<bool()>& gives_up = {});
  // Applies the attack to `answer` if it is a malicious client's update. May first ask all malicious clients
  // to train on the model of `work`. Throws like wait().
  void attack(const Assignment& work, LoopAnswer& answer, const ClientStates& states);
  bool attack_needs_model() const { return attackers_ && attackers_->attack().estimates(); }
  void call_off(RequestQueue::Ticket ticket) { queue_.call_off(ticket); }
  std::size_t min_open_requests() const { return queue_.min_open_requests(); }
  // Returns whether every training from the first round on was skipped or has failed.
  bool has_nobody_trained() const noexcept { return has_first_round_ && !has_update_; }

 private:
  void count_skip(const Assignment& work, LoopAnswer& answer);

  const Options& options_;
  RequestQueue& queue_;
  const std::span<const std::int64_t> examples_;
  const std::int64_t most_examples_;
  std::int64_t fewest_examples_;               // the smallest number above 0
  std::map<ClientId, std::int64_t> failures_;  // consecutive errors per client
  std::int64_t skipped_examples_ = 0;          // sum over all skips since the last update
  bool has_first_round_ = false, has_update_ = false;
  std::optional<bool> reports_samples_;
  std::optional<Attackers> attackers_;
};

// Returns the update in an answer to GOSSAMER_TRAIN, or a Fault for a skip or a failure.
Result<Update> take_update(LoopAnswer& answer);

}  // namespace gossamer
