#pragma once

#include <cstdint>
#include <map>

#include "comms/parcel.h"
#include "server/driver/connections.h"
#include "server/driver/journaled_run.h"
#include "server/driver/local_queue.h"
#include "server/driver/status_board.h"
#include "server/shards/shard_relay.h"

namespace gossamer {

// Carries out the coordinator's actions that concern clients: as frames to connected clients, and as work for
// local ones. One thread.
class ClientActions {
 public:
  // All arguments must outlive this object. `board` may be null.
  ClientActions(const Options& options, Connections& connections, JournaledRun& run, ShardRelay& relay,
                LocalQueue& local, StatusBoard* board);

  void send(const SendModel& work);
  void call_off(const Abandon& abandon);
  void refuse(const Refuse& refusal);

  // Notes that a client's hello says it still has this round's update, so it needs no model again.
  void note_held_update(ClientId client, Round round) { held_[client] = round; }
  // Turns the byte count of sent models on or off. It is off for resent work, which the replay has counted.
  void count_models(bool counts) noexcept { counts_models_ = counts; }
  // Frees the model that was sent last.
  void release_model() { encoder_ = ModelEncoder(run_id_); }

 private:
  Connections& connections_;
  JournaledRun& run_;
  ShardRelay& relay_;
  LocalQueue& local_;
  StatusBoard* board_;
  std::uint64_t run_id_;
  bool on_request_;  // clients send a ready after each update
  bool tells_time_;  // emulated devices need the run's time to know when they are away
  ModelEncoder encoder_;
  std::map<ClientId, Round> held_;
  bool counts_models_ = true;
};

}  // namespace gossamer
