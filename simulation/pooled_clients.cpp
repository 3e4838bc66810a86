#include "simulation/pooled_clients.h"

#include <algorithm>
#include <utility>

#include "simulation/reported_samples.h"

namespace gossamer {

PooledClients::PooledClients(const Options& options, const FederatedData& data, TrainerPool& pool,
                             ClientStates states)
    : SimulatedClients(options, std::move(states)),
      data_(data),
      pool_(pool),
      keeps_state_(pool.clients().front()->keeps_state()),
      reports_samples_(clock_follows_loop(options)) {
  for (const auto& client : pool.clients()) share_sums_and_masks_with(options, client->journey());
}

PooledClients::~PooledClients() {
  for (const auto& update : training_) {
    if (update.valid()) update.wait();
  }
  for (const auto& end : continued_training_) {
    if (end.valid()) end.wait();
  }
}

void PooledClients::begin(Work work, const Parcel& model) {
  if (work >= training_.size()) {
    training_.resize(work + 1);
    continued_training_.resize(work + 1);
  }
  std::optional<ClientState> copy;
  if (keeps_state_ && model.header().notes.get_or_default<WorkTerms>().task != WorkTerms::kSum)
    copy = states().copy(model.header().client);
  training_[work] = pool_.submit([model, state = std::move(copy)](Client& worker) mutable {
    const std::uint64_t bytes = state ? bytes_of(*state) : 0;
    auto received = pass_through(model);
    if (received) received = worker.take_part(received.value(), state ? &*state : nullptr);
    const bool grown = state && bytes_of(*state) != bytes;
    return TrainedWork{model.header().client, std::move(state), grown, std::move(received),
                       worker.trained_samples()};
  });
}

std::int64_t PooledClients::reported_samples(Work work) {
  return peek(training_[work], [](const TrainedWork& trained) { return trained.samples; });
}

Result<Parcel> PooledClients::outcome(Work work) {
  TrainedWork trained = training_[work].get();
  // Copy a grown state into this thread's heap, or each worker's heap would keep growing with freed states.
  if (trained.grown) *trained.state = ClientState(*trained.state);
  keep(work, trained.client, std::move(trained.state));
  return std::move(trained.update);
}

void PooledClients::go_on(Work work, const FrameHeader& model) {
  // Borrow only the states that are being worked on, not those of all clients that wait for a thread.
  while (keeps_state_ && !borrowed_.empty() && borrowed_.size() >= ahead()) return_state(borrowed_.front());
  ClientState* state = nullptr;
  if (keeps_state_) {
    state = &states().borrow(model.client);
    borrowed_.push_back({work, model.client});
  }
  continued_training_[work] = pool_.submit([model, state](Client& worker) { worker.go_on(model, state); });
}

void PooledClients::wait(Work work) {
  const auto borrowed = std::ranges::find(borrowed_, work, &BorrowedState::work);
  if (borrowed != borrowed_.end()) return_state(*borrowed);
  continued_training_[work].get();
}

void PooledClients::return_state(BorrowedState borrowed) {
  continued_training_[borrowed.work].wait();
  std::erase(borrowed_, borrowed);
  states().release(borrowed.client);
}

}  // namespace gossamer
