#include "server/driver/remote_states.h"

#include <algorithm>
#include <set>
#include <utility>

#include "comms/codec.h"
#include "core/checkpoint.h"
#include "server/driver/intervals.h"

namespace gossamer {

RemoteStates::RemoteStates(const Options& options, Transport& transport, RemoteShards* shards,
                           Connections& connections, Origin origin)
    : transport_(transport),
      shards_(shards),
      connections_(connections),
      origin_(std::move(origin)),
      run_id_(options.digest()),
      schedule_(options) {}

void RemoteStates::welcome(ClientId client, Round version) {
  const ParentLink* parent = origin_.parent;
  const std::string& folder = parent != nullptr ? parent->checkpoint_dir() : origin_.folder;
  const Round first = parent != nullptr ? parent->first_version().value_or(0) : origin_.version;
  Frame frame = encode_text(FrameType::welcome, run_id_, client, folder);
  frame.header.round = origin_.started_together || !folder.empty() ? first : std::max(first, version);
  if (parent != nullptr && !parent->first_version()) frame.header.sequence = kPreliminaryWelcome;
  connections_.send(client, frame);
}

// Every rank is asked, also one that had no work.
void RemoteStates::announce(Round version) {
  // An earlier job with other ranks may have left files of this version.
  if (!origin_.folder.empty()) remove_checkpoint(origin_.folder, version);
  std::set<Rank> asked;
  for (const ClientId client : connections_.clients()) {
    if (!asked.insert(*connections_.rank_of(client)).second) continue;
    connections_.ask(client, 1);  // or its answer would count as a flood
    connections_.send(client, encode_signal(FrameType::show, run_id_, client, version));
  }
}

bool RemoteStates::save(Round version, const GiveUpCheck& gives_up) {
  announce(version);
  const std::vector<ClientId> clients = connections_.clients();
  std::set<ClientId> awaited(clients.begin(), clients.end());
  const auto excuse = [&](Rank rank) {
    for (const ClientId client : connections_.clients_of(rank)) awaited.erase(client);
  };
  const auto note_departure = [&](const Result<Message>& item) {
    if (!item) return excuse(item.fault().peer);
    if (item.value().frame.header.type == FrameType::leave) awaited.erase(item.value().frame.header.client);
  };
  for (const Result<Message>& item : deferred_) note_departure(item);
  for (bool waits = true; waits && !awaited.empty();) {
    auto item = receive_from_transport(Transport::Clock::now() + kDriverPoll);
    waits = !gives_up || !gives_up(item);
    if (item && is_saved(item.value().frame.header)) {
      if (item.value().frame.header.round == version) excuse(item.value().from);
    } else if (item || item.fault().kind != FaultKind::timeout) {
      note_departure(item);
      deferred_.push_back(std::move(item));
    }
  }
  return awaited.empty();
}

Result<Message> RemoteStates::receive(Transport::Clock::time_point deadline) {
  if (deferred_.empty()) return receive_from_transport(deadline);
  Result<Message> first = std::move(deferred_.front());
  deferred_.pop_front();
  return first;
}

Result<Message> RemoteStates::receive_from_transport(Transport::Clock::time_point deadline) {
  return shards_ != nullptr ? shards_->receive(deadline) : transport_.receive(deadline);
}

}  // namespace gossamer
