#include "server/driver/local_queue.h"

#include <utility>

namespace gossamer {

LocalQueue::LocalQueue(LocalClients local, std::size_t shards) : local_(std::move(local)), ranges_(shards) {}

void LocalQueue::add(std::size_t shard, const Frame& model) {
  if (!local_.answer) return;
  if (auto whole = ranges_.add(shard, model)) models_.push_back(std::move(*whole));
}

void LocalQueue::call_off(ClientId client, Round round) {
  std::erase_if(models_, [&](const Parcel& model) {
    return model.header().client == client && model.header().round == round;
  });
  ranges_.drop(client, round);
}

LocalQueue::Outcome LocalQueue::work() {
  if (models_.empty()) {
    const FrameHeader model = answered_.front();
    answered_.pop_front();
    local_.go_on(model);
    return Ready{model.client};
  }
  const Parcel model = std::move(models_.front());
  models_.pop_front();
  auto received = pass_through(model);
  auto update = received ? local_.answer(received.value()) : std::move(received);
  if (update) update = pass_through(update.value());
  if (!update) return Failure{model.header().client, model.header().round, update.fault().reason};
  if (trains_on()) answered_.push_back(model.header());
  return std::move(update).value();
}

}  // namespace gossamer
