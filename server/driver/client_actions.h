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

// Carries out the coordinator's actions that concern clients: as frames to those with a connection, and as
// work for the local ones. One thread.
class ClientActions {
 public:
  // All outlive it. `board` may be null.
  ClientActions(const Options& options, Connections& connections, JournaledRun& run, ShardRelay& relay,
                LocalQueue& local, StatusBoard* board);

  void send(const SendModel& work);
  void call_off(const Abandon& abandon);
  void refuse(const Refuse& refusal);

  // By its hello the client still has its update of this round, so it need not get that model again.
  void note_held_update(ClientId client, Round round) { held_[client] = round; }
  // Off while a client of the killed server gets its work again, which the replay has counted.
  void count_models(bool counts) noexcept { counts_models_ = counts; }
  // Lets go of the model that was sent last.
  void release_model() { encoder_ = ModelEncoder(run_id_); }

 private:
  Connections& connections_;
  JournaledRun& run_;
  ShardRelay& relay_;
  LocalQueue& local_;
  StatusBoard* board_;
  std::uint64_t run_id_;
  bool on_request_;  // clients send a ready after each update
  bool tells_time_;  // emulated devices are away by the run's clock
  ModelEncoder encoder_;
  std::map<ClientId, Round> held_;
  bool counts_models_ = true;
};

}  // namespace gossamer
