#include "server/shards/shard_relay.h"

#include <algorithm>
#include <utility>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/settings/agreed_digest.h"
#include "core/settings/run_kind.h"

namespace gossamer {

ShardRelay::ShardRelay(const Options& options, Transport& transport, RemoteShards* shards,
                       Connections& connections, JournaledRun& run, LocalQueue& local)
    : options_(options),
      transport_(transport),
      shards_(shards),
      connections_(connections),
      run_(run),
      local_(local),
      run_id_(options.digest()),
      gate_(static_cast<std::size_t>(options.integer("server.shards"))) {}

std::optional<std::vector<Event>> ShardRelay::take(const Result<Message>& received) {
  if (shards_ == nullptr) return std::nullopt;
  const ShardRegistry::News news = shards_->hear(received);
  if (std::holds_alternative<ShardRegistry::NotFromShard>(news)) return std::nullopt;
  if (const auto* const heard = std::get_if<ShardRegistry::ShardFrame>(&news))
    return handle_shard_frame(heard->shard, heard->frame);
  if (std::holds_alternative<ShardRegistry::Joined>(news) && shards_->are_complete()) send_shard_addresses();
  return std::vector<Event>();
}

// Handles a shard's frame: news about a client, or its range of a model for a client of this process.
std::vector<Event> ShardRelay::handle_shard_frame(std::size_t shard, const Frame& frame) {
  const FrameType type = frame.header.type;
  const ClientId client = frame.header.client;
  if (client >= run_.coordinator().population()) return {};
  if (type == FrameType::linked && gate_.link(client, shard)) return join_client(client);
  if (type == FrameType::lost && gate_.unlink(client, shard))
    return {Left{client, "shard " + std::to_string(shard) + " has lost it"}};
  if (type == FrameType::part) return handle_notice(shard, frame);
  if (type == FrameType::model && std::ranges::contains(local_.clients(), client)) local_.add(shard, frame);
  return {};
}

std::vector<Event> ShardRelay::handle_notice(std::size_t shard, const Frame& frame) {
  const auto notice = decode_part(frame);
  if (!notice) return {};
  const RemoteShards::Moved moved = shards_->count(shard, notice.value());
  run_.count_bytes_down(moved.down);
  run_.count_bytes_up(moved.up);
  if (!shards_->is_current(notice.value())) return {};
  return arrival_events(gate_.part(shard, frame.header.client, frame.header.round, notice.value().well));
}

std::vector<Event> ShardRelay::link(ClientId client) {
  // shards_ is also null with replicas, whose clients need join_client() like those of any sharded server.
  if (shards_ == nullptr)
    return options_.integer("server.shards") > 1 ? join_client(client) : std::vector<Event>{Joined{client}};
  if (shards_->are_complete()) send_roster(client);
  return gate_.link(client, 0) ? join_client(client) : std::vector<Event>();
}

void ShardRelay::unlink(ClientId client) {
  if (shards_ != nullptr) gate_.unlink(client, 0);
}

void ShardRelay::record_served(ClientId client, Round round) { gate_.served(client, round); }

std::vector<Event> ShardRelay::add_own_part(CompressedUpdate update) {
  if (shards_ == nullptr) return arrival_events(std::move(update));
  return arrival_events(gate_.part(update));
}

std::vector<Event> ShardRelay::request_model(ClientId client) {
  if (!gate_.is_open(client)) return {Ready{client}};
  early_.insert(client);
  return {};
}

void ShardRelay::forward_parts(const Parcel& update) {
  for (std::size_t s = 1; s < update.frames(); ++s)
    static_cast<void>(transport_.send(shards_->rank_of(s), update[s]));
}

// Joins a client that is connected to all shards. It may have lost its earlier work.
std::vector<Event> ShardRelay::join_client(ClientId client) {
  gate_.forget(client);
  early_.erase(client);
  if (pulls_on_request(options_)) return {Joined{client}, Ready{client}};
  return {Joined{client}};
}

std::vector<Event> ShardRelay::arrival_events(std::optional<CompressedUpdate> whole) {
  std::vector<Event> events;
  if (!whole) return events;
  const ClientId client = whole->info.client;
  events.emplace_back(Arrived{std::move(*whole)});
  if (early_.erase(client) > 0) events.emplace_back(Ready{client});
  return events;
}

void ShardRelay::send_roster(ClientId client) {
  connections_.send(client, encode_roster(run_id_, client, shards_->addresses()));
}

// Sends clients the shards' addresses once all shards have joined, and registers local clients with them.
void ShardRelay::send_shard_addresses() {
  for (const ClientId client : connections_.clients()) send_roster(client);
  const std::int64_t count = options_.integer("server.shards");
  const Hello hello{agreed_digest(options_), run_.coordinator().layout().fingerprint(), 0, kProtocolVersion,
                    count};
  for (const ClientId client : local_.clients()) {
    for (std::size_t s = 1; s < static_cast<std::size_t>(count); ++s)
      static_cast<void>(transport_.send(shards_->rank_of(s), encode_hello(run_id_, client, hello)));
  }
}

}  // namespace gossamer
