// Under mpirun: the ranks save their clients' states before the coordinator writes its checkpoint.
#include <set>

#include "comms/codec.h"
#include "server/intervals.h"
#include "server/transport_driver.h"

namespace gossamer {

Frame TransportDriver::welcome_for(ClientId client) const {
  const std::string& folder =
      parent_ != nullptr ? parent_->checkpoint_dir() : settings_.shared_checkpoint_dir;
  Frame welcome = encode_text(FrameType::welcome, run_id_, client, folder);
  const Round first = parent_ != nullptr ? parent_->first_version().value_or(0) : first_version_;
  // mpirun starts all ranks together, even if the run is under way before one of them is heard.
  const bool started_together = !settings_.farewell || !folder.empty();
  welcome.header.round = started_together ? first : std::max(first, coordinator_->version());
  if (parent_ != nullptr && !parent_->first_version()) welcome.header.sequence = kPreliminaryWelcome;
  return welcome;
}

// Every rank is asked, also one that had no work. Other frames wait, in their order.
void TransportDriver::save_remote_states(Round version) {
  std::set<Rank> saving;
  for (const auto& [client, peer] : peers_) {
    if (saving.insert(peer.rank).second)
      static_cast<void>(transport_.send(peer.rank, encode_signal(FrameType::show, run_id_, client, version)));
  }
  std::set<ClientId> awaited;
  for (const auto& [client, peer] : peers_) awaited.insert(client);
  const auto note_departure = [&](const Result<Message>& item) {
    if (item && item.value().frame.header.type == FrameType::leave)
      awaited.erase(item.value().frame.header.client);
    if (item || item.fault().kind == FaultKind::timeout) return;
    for (const ClientId client : clients_of(item.fault().peer)) awaited.erase(client);
  };
  for (const Result<Message>& item : set_aside_) note_departure(item);
  while (!awaited.empty()) {
    auto item = receive(Clock::now() + kDriverPoll);
    if (item && is_saved(item.value().frame.header)) {
      if (item.value().frame.header.round != version) continue;
      for (const ClientId client : clients_of(item.value().from)) awaited.erase(client);
    } else if (item || item.fault().kind != FaultKind::timeout) {
      note_departure(item);
      set_aside_.push_back(std::move(item));
    }
  }
}

Result<Message> TransportDriver::receive(Clock::time_point deadline) {
  return settings_.shards != nullptr ? settings_.shards->receive(deadline) : transport_.receive(deadline);
}

Result<Message> TransportDriver::next(Clock::time_point deadline) {
  if (set_aside_.empty()) return receive(deadline);
  Result<Message> first = std::move(set_aside_.front());
  set_aside_.pop_front();
  return first;
}

}  // namespace gossamer
