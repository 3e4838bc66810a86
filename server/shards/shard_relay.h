#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <vector>

#include "server/driver/connections.h"
#include "server/driver/journaled_run.h"
#include "server/driver/local_queue.h"
#include "server/shards/remote_shards.h"
#include "server/shards/shard_gate.h"

namespace gossamer {

// Makes the shards of a server look like one to its coordinator. A client joins once it has a connection to
// each shard, and its update arrives with its last part. With a single shard every event passes at once.
// Functions return the events for the coordinator, in order. One thread.
class ShardRelay {
 public:
  // All arguments must outlive this object. `shards` is null if there is only one shard.
  ShardRelay(const Options& options, Transport& transport, RemoteShards* shards, Connections& connections,
             JournaledRun& run, LocalQueue& local);

  // Handles another shard's message; returns nothing for any other. Throws RunError if a shard is lost.
  std::optional<std::vector<Event>> take(const Result<Message>& received);

  // Report that a client has connected to shard 0, disconnected, was sent a model, or has sent its part.
  std::vector<Event> link(ClientId client);
  void unlink(ClientId client);
  void record_served(ClientId client, Round round);
  std::vector<Event> add_own_part(CompressedUpdate update);
  // Passes on a client's request for a model, once all parts of its update have arrived.
  std::vector<Event> request_model(ClientId client);
  // Sends the other parts of a local client's update to their shards.
  void forward_parts(const Parcel& update);

 private:
  std::vector<Event> handle_shard_frame(std::size_t shard, const Frame& frame);
  std::vector<Event> handle_notice(std::size_t shard, const Frame& frame);
  std::vector<Event> join_client(ClientId client);
  std::vector<Event> arrival_events(std::optional<CompressedUpdate> whole);
  void send_roster(ClientId client);
  void send_shard_addresses();

  const Options& options_;
  Transport& transport_;
  RemoteShards* shards_;
  Connections& connections_;
  JournaledRun& run_;
  LocalQueue& local_;
  std::uint64_t run_id_;
  ShardGate gate_;
  std::set<ClientId> early_;  // clients that were ready before their update was complete
};

}  // namespace gossamer
