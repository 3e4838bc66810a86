#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <span>

#include "client/attacks/forgery.h"
#include "client/client_states.h"
#include "engine/c/request_queue.h"

namespace gossamer {

// The middle of a simulated client's journey, which the loop does: an assignment goes out as a request, and
// its answer comes back. Used by the run's thread.
class LoopWork {
 public:
  // All arguments outlive it. `examples`: by client.
  LoopWork(const Options& options, RequestQueue& queue, std::span<const std::int64_t> examples);

  // For the virtual clock. A client without examples takes as long as the smallest of the others, since an
  // asynchronous server would otherwise ask it again and again at one instant.
  std::int64_t examples(ClientId client) const {
    return std::max(examples_[static_cast<std::size_t>(client)], fewest_examples_);
  }
  // The model of `work` has an owner.
  RequestQueue::Ticket ask(Assignment work, const ClientStates& states);
  // A failure names client and round; so does one error too many in a row. Throws SimulationStopped if the
  // loop closes or `gives_up`.
  LoopAnswer wait(RequestQueue::Ticket ticket, const Assignment& work,
                  const std::function<bool()>& gives_up = {});
  // If `answer` is a bad client's update, the attack changes it. It may first ask all bad clients to train on
  // the model of `work`, and throws as wait().
  void attack(const Assignment& work, LoopAnswer& answer, const ClientStates& states);
  bool attack_needs_model() const { return attackers_ && attackers_->attack().estimates(); }
  void call_off(RequestQueue::Ticket ticket) { queue_.call_off(ticket); }
  std::size_t least_open() const { return queue_.least_open(); }
  // Whether each training from the first round on was skipped, or has failed.
  bool has_nobody_trained() const noexcept { return has_first_round_ && !has_update_; }

 private:
  void count_skip(const Assignment& work, LoopAnswer& answer);
  void warn_of_stored_states() const;

  const Options& options_;
  RequestQueue& queue_;
  const std::span<const std::int64_t> examples_;
  const std::int64_t most_examples_;
  std::int64_t fewest_examples_;               // above 0
  std::map<ClientId, std::int64_t> failures_;  // in a row
  std::int64_t skipped_examples_ = 0;          // of all clients, since the last update
  bool has_states_ = false, has_first_round_ = false, has_update_ = false;
  std::optional<Attackers> attackers_;
};

// The update, the skip or the failure in an answer to GOSSAMER_TRAIN.
Result<Update> take_update(LoopAnswer& answer);

}  // namespace gossamer
