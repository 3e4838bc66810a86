#include "engine/c/loop_work.h"

#include <string>
#include <utility>

#include "core/logging.h"
#include "server/privacy_limits.h"
#include "simulation/simulated_clients.h"

namespace gossamer {

RequestQueue::Ticket LoopWork::ask(Assignment work, const ClientStates& states) {
  ClientState state{states.copy_training(work.client), {}};
  work.state = &state;
  LoopRequest request = request_for(options_, work);
  request.examples = examples(work.client);
  return queue_.ask(std::move(request));
}

LoopAnswer LoopWork::wait(RequestQueue::Ticket ticket, const Assignment& work,
                          const std::function<bool()>& gives_up) {
  LoopAnswer answer = queue_.wait(ticket, gives_up);
  if (std::holds_alternative<std::monostate>(answer.content)) throw SimulationStopped();
  if (auto* const fault = std::get_if<Fault>(&answer.content)) {
    fault->reason = "client " + std::to_string(work.client) + ", round " + std::to_string(work.round) + ": " +
                    fault->reason;
    answer.state.reset();
  }
  if (answer.state && !answer.state->empty() && !std::exchange(has_states_, true)) warn_of_stored_states();
  return answer;
}

void LoopWork::warn_of_stored_states() const {
  const auto limits = privacy_limits(options_);
  if (const auto line = limits.find("states"); line != limits.end()) log_warning(line->second);
}

Result<Update> take_update(LoopAnswer& answer) {
  if (const auto* const fault = std::get_if<Fault>(&answer.content)) return *fault;
  return std::get<Update>(std::move(answer.content));
}

}  // namespace gossamer
