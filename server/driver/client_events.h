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

// Turns what admitted clients say, and what happens to them, into events for the coordinator. On the way it
// counts their bytes and reports to the log, the summary and the status board. One thread.
class ClientEvents {
 public:
  // All outlive it. `board` may be null.
  ClientEvents(const Options& options, Connections& connections, JournaledRun& run, ShardRelay& relay,
               StatusBoard* board);

  // A new registration, before its join().
  void registered(ClientId client, const Hello& hello);
  std::vector<Event> join(ClientId client);
  std::vector<Event> take(const Frame& frame);
  std::vector<Event> take(const LocalQueue::Outcome& outcome);

  // Each of these removes the client from the connections.
  std::vector<Event> lose(ClientId client, const std::string& reason);
  // A client of the killed server, whose time is over.
  std::vector<Event> give_up(ClientId client);
  // The client is told that it is out. Round 0: not known.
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
