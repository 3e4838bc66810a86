#include "server/driver/local_queue.h"

#include <utility>

namespace gossamer {

LocalQueue::LocalQueue(LocalClients local, std::size_t shards) : local_(std::move(local)), ranges_(shards) {}

void LocalQueue::add(std::size_t shard, const Frame& model) {
  if (!local_.answer) return;
  if (auto whole = ranges_.add(shard, model)) models_.push_back({std::move(*whole), Clock::now()});
}

void LocalQueue::call_off(ClientId client, Round round) {
  std::erase_if(models_, [&](const Request& request) {
    return request.model.header().client == client && request.model.header().round == round;
  });
  ranges_.drop(client, round);
  if (local_.waits && local_.waits->call_off(client, round)) local_.take_back(client, round);
}

LocalQueue::Clock::time_point LocalQueue::next_due(Clock::time_point latest) const {
  return local_.waits ? local_.waits->next_due(latest) : latest;
}

void LocalQueue::set_run_time(Seconds seconds) const {
  if (local_.waits) local_.waits->set_run_time(seconds, Clock::now());
}

LocalQueue::Outcome LocalQueue::work() {
  DeviceWaits* const waits = local_.waits.get();
  if (auto due = waits != nullptr ? waits->take_due_message(Clock::now()) : std::nullopt) {
    if (due->kind == DeviceWaits::Message::Kind::answer) return std::move(due->answer);
    if (due->kind == DeviceWaits::Message::Kind::gives_up) return Dropped{due->client, due->round};
    return Ready{due->client};
  }
  if (models_.empty()) {
    const FrameHeader model = answered_.front();
    answered_.pop_front();
    local_.go_on(model);
    if (waits == nullptr) return Ready{model.client};
    waits->hold_request(model.client);
    return std::monostate{};
  }
  const auto [model, arrived] = std::move(models_.front());
  models_.pop_front();
  if (waits != nullptr && !waits->begin(model, arrived)) return std::monostate{};
  auto received = pass_through(model);
  auto update = received ? local_.answer(received.value()) : std::move(received);
  if (update) update = pass_through(update.value());
  if (!update) return Failure{model.header().client, model.header().round, update.fault().reason};
  if (trains_on()) answered_.push_back(model.header());
  if (waits == nullptr) return std::move(update).value();
  waits->hold(std::move(update).value());
  return std::monostate{};
}

}  // namespace gossamer
