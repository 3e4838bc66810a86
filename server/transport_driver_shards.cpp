// The driver of a server in several shards: what the others say, and what clients hear of them.
#include <algorithm>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/agreed_digest.h"
#include "core/error.h"
#include "server/transport_driver.h"

namespace gossamer {

// What another shard says of itself and of the clients; or its range of a model, for a client of this
// process.
void TransportDriver::handle_shard(std::size_t shard, const Message& message) {
  RemoteShards& shards = *settings_.shards;
  const FrameHeader& header = message.frame.header;
  const ClientId client = header.client;
  if (header.type == FrameType::hello) {
    shards.admit(message);
    return;
  }
  if (header.type == FrameType::leave)
    throw RunError(shards.lost(shard, decode_text(message.frame).value_or("no reason given")));
  if (header.type == FrameType::address) {
    shards.meet(shard, decode_text(message.frame).value_or(""));
    if (shards.are_complete()) introduce();
    return;
  }
  if (client >= coordinator_->population()) return;
  switch (header.type) {
    case FrameType::linked:
      if (gate_->link(client, shard)) begin(client);
      break;
    case FrameType::lost:
      if (gate_->unlink(client, shard)) hear(Left{client, "shard " + std::to_string(shard) + " has lost it"});
      break;
    case FrameType::part: {
      const auto notice = decode_part(message.frame);
      if (!notice) break;
      const RemoteShards::Moved moved = shards.count(shard, notice.value());
      keeper_->count_down(moved.down);
      keeper_->count_up(moved.up);
      if (!shards.is_current(notice.value())) break;
      if (const auto whole = gate_->part(shard, client, header.round, notice.value().well)) take_in(*whole);
      break;
    }
    case FrameType::model:
      if (std::ranges::find(local_.clients, client) == local_.clients.end()) break;
      if (auto models = local_models_.add(shard, message.frame)) local_work_.push_back(std::move(*models));
      break;
    default:
      break;
  }
}

// It has connections to all shards, and perhaps lost what it had.
void TransportDriver::begin(ClientId client) {
  gate_->forget(client);
  asked_.erase(client);
  hear(Joined{client});
  if (options_.text("sync.pull") == "on_request") hear(Ready{client});
}

// All shards are here: clients are told where.
void TransportDriver::introduce() {
  for (const auto& [client, peer] : peers_)
    static_cast<void>(
        transport_.send(peer.rank, encode_roster(run_id_, client, settings_.shards->addresses())));
  const std::int64_t count = options_.integer("server.shards");
  const Hello hello{agreed_digest(options_), coordinator_->layout().fingerprint(), 0, kProtocolVersion,
                    count};
  for (const ClientId client : local_.clients) {
    for (std::size_t s = 1; s < static_cast<std::size_t>(count); ++s)
      static_cast<void>(transport_.send(settings_.shards->rank_of(s), encode_hello(run_id_, client, hello)));
  }
}

}  // namespace gossamer
