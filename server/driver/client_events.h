#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/driver/connections.h"
#include "server/driver/journaled_run.h"
#include "server/driver/local_queue.h"
#include "server/driver/status_board.h"
#include "server/shards/shard_relay.h"

namespace gossamer {

// Turns admitted clients' frames, joins and losses into events for the coordinator. Also counts their bytes,
// and reports to the log, the summary and the status board. One thread.
class ClientEvents {
 public:
  // All arguments must outlive this object. `board` may be null.
  ClientEvents(const Options& options, Connections& connections, JournaledRun& run, ShardRelay& relay,
               StatusBoard* board);

  // Notes a client's new registration. Call before its join().
  void registered(ClientId client, const Hello& hello);
  std::vector<Event> join(ClientId client);
  std::vector<Event> take(const Frame& frame);
  std::vector<Event> take(const LocalQueue::Outcome& outcome);

  // Reports a lost client, and removes it from the connections, as give_up() and expel() also do.
  std::vector<Event> lose(ClientId client, const std::string& reason);
  // Gives up on a client that has not reconnected in time after the server's restart.
  std::vector<Event> give_up(ClientId client);
  // Tells a client that it is expelled. `round` is 0 if it is not known.
  std::vector<Event> expel(ClientId client, Round round, const std::string& reason);

  void log_update_counts() const;

 private:
  std::vector<Event> take_update(Frame frame);
  std::vector<Event> take_dropout(Dropped dropped);
  std::vector<Event> leave(ClientId client, const std::string& reason);

  Connections& connections_;
  JournaledRun& run_;
  ShardRelay& relay_;
  StatusBoard* board_;
  std::uint64_t run_id_;
  bool on_request_;  // clients send a ready after their welcome
  std::map<ClientId, std::int64_t> updates_;
};

}  // namespace gossamer
