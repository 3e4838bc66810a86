#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "client/client_states.h"
#include "engine/c/request_queue.h"

namespace gossamer {

// The middle of a simulated client's journey, which the loop does: an assignment goes out as a request, and
// its answer comes back. Used by the run's thread.
class LoopWork {
 public:
  // All arguments outlive it. `examples`: by client.
  LoopWork(const Options& options, RequestQueue& queue, std::span<const std::int64_t> examples)
      : options_(options), queue_(queue), examples_(examples) {}

  std::int64_t examples(ClientId client) const { return examples_[static_cast<std::size_t>(client)]; }
  // The model of `work` has an owner.
  RequestQueue::Ticket ask(Assignment work, const ClientStates& states);
  // A failure names client and round. Throws SimulationStopped if the loop closes or `gives_up`.
  LoopAnswer wait(RequestQueue::Ticket ticket, const Assignment& work,
                  const std::function<bool()>& gives_up = {});
  void call_off(RequestQueue::Ticket ticket) { queue_.call_off(ticket); }

 private:
  void warn_of_stored_states() const;

  const Options& options_;
  RequestQueue& queue_;
  const std::span<const std::int64_t> examples_;
  bool has_states_ = false;
};

// The update or the failure in an answer to GOSSAMER_TRAIN.
Result<Update> take_update(LoopAnswer& answer);

}  // namespace gossamer
