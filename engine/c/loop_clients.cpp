#include "engine/c/loop_clients.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "client/state/loop_state.h"
#include "core/error.h"
#include "core/notes/skip.h"
#include "core/system/processors.h"

namespace gossamer {
namespace {

// Returns how many requests may be open. More than one per worker keep the loop from waiting for the run's
// thread or a straggler. Each may hold an update, so the model's size limits their number.
std::size_t max_open_requests(const Options& options, std::size_t floats) {
  constexpr std::size_t kMostRequests = 64, kMostFloats = 16'000'000;
  const std::int64_t threads = options.integer("run.threads");
  const auto workers = static_cast<std::size_t>(threads > 0 ? threads : usable_threads());
  return std::max(workers + 1, std::min(kMostRequests, kMostFloats / floats));
}

}  // namespace

LoopClients::LoopClients(const RunSetup& setup, LoopWork& loop, ClientStates states)
    : SimulatedClients(setup.options, std::move(states)),
      loop_(loop),
      journey_(setup.options, setup.initial->layout, {.model_memory = ModelMemory::shared}),
      ahead_(std::max(loop.min_open_requests(),
                      max_open_requests(setup.options, setup.initial->layout->size()))) {
  journey_.handle(WorkTerms::kEvaluate, {"an evaluation"});
  share_sums_and_masks_with(setup.options, journey_);
}

// Asks the loop for this work. The model skips the checks of pass_through(): it has not left this thread, and
// its checksum would be computed once per client.
void LoopClients::begin(Work work, const Parcel& model) {
  StartedWork& begun =
      begun_.insert_or_assign(work, StartedWork{journey_.open(model, nullptr)}).first->second;
  Assignment* const assignment = begun.assignment();
  if (assignment == nullptr) return;
  const std::span<const float> values = assignment->model.values;
  if (!assignment->model.owner)
    assignment->model = SharedFloats::of(FloatBuffer(values.begin(), values.end()));
  begun.ticket = loop_.ask(*assignment, states());
}

std::int64_t LoopClients::reported_samples(Work work) {
  StartedWork& begun = begun_.at(work);
  return begun.assignment() == nullptr ? 0 : loop_.reported_samples(begun.ticket, should_stop);
}

Result<Parcel> LoopClients::outcome(Work work) {
  StartedWork begun = std::move(begun_.extract(work).mapped());
  if (!begun.opened) return begun.opened.fault();
  if (begun.assignment() == nullptr) {
    keep(work, 0, std::nullopt);
    return std::get<Parcel>(std::move(begun.opened).value());
  }
  Assignment& assignment = *begun.assignment();
  LoopAnswer answer = loop_.wait(begun.ticket, assignment, should_stop);
  loop_.attack(assignment, answer, states());
  const bool has_residual = journey_.keeps_state() && assignment.terms.task == WorkTerms::kTrain;
  std::optional<ClientState> state;
  if (answer.state && *answer.state == loop_state(states().copy_training(assignment.client)))
    answer.state.reset();
  if (has_residual || answer.state) state = states().copy(assignment.client);
  if (answer.state) set_loop_state(state->training, *answer.state);
  assignment.state = state ? &*state : nullptr;
  Result<Parcel> update = close(assignment, answer);
  keep(work, assignment.client, update || is_skip(update.fault()) ? std::move(state) : std::nullopt);
  return update;
}

Result<Parcel> LoopClients::close(const Assignment& assignment, LoopAnswer& answer) {
  if (const auto* const evaluation = std::get_if<Evaluation>(&answer.content))
    return journey_.reply(assignment, evaluation_answer(*evaluation));
  if (assignment.terms.task != WorkTerms::kTrain)
    return journey_.reply(assignment, take_update(answer).fault());
  try {
    return journey_.close(assignment, take_update(answer));
  } catch (const RunError& error) {  // an update that the compressor refuses fails only its client
    return Fault{FaultKind::failed, error.what()};
  }
}

void LoopClients::forget(Work work) { loop_.call_off(begun_.extract(work).mapped().ticket); }

void LoopClients::go_on(Work, const FrameHeader&) {
  throw std::logic_error("simulation: a foreign loop is asked to train between exchanges");
}

// Reissues a client's open requests with its new state. A straggler's next round may have been requested
// early, and its result must not depend on how early.
void LoopClients::changed(ClientId client) {
  for (auto& [work, begun] : begun_) {
    const Assignment* const assignment = begun.assignment();
    if (assignment == nullptr || assignment->client != client) continue;
    loop_.call_off(begun.ticket);
    begun.ticket = loop_.ask(*assignment, states());
  }
}

}  // namespace gossamer
