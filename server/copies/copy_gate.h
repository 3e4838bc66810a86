#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "comms/copies/copy_codec.h"
#include "comms/transport.h"

namespace gossamer {

// Holds a client's update back at shard 0 until every holder of every range has its part, so that any
// surviving holder can add it. Keeps at most one update per client. No I/O and no clock.
class CopyGate {
 public:
  explicit CopyGate(CopyPlan plan) : plan_(plan) {}

  // Tracks the clients' work. Must be given every order, with its number.
  void track_order(const ShardOrder& order, std::uint64_t number);
  // Returns the number of the order that last served the client a model; 0 if its work is over.
  std::uint64_t last_serve_order_of(ClientId client) const;

  // Takes a message of an admitted client. Returns false if it is not held back.
  bool hold_back(const Message& message);
  void record_notice(std::size_t shard, const PartReceipt& notice);
  // Forgets a lost shard: its parts are gone, and no update waits for its notices.
  void forget_shard(std::size_t shard);
  // Drops the held messages of a client whose connection to shard 0 is gone.
  void forget_client(ClientId client) { held_.erase(client); }

  // Returns the next message that may pass. Empties an update's content, so that the coordinator refuses it,
  // if a part is invalid or if the holders of a range have different parts.
  std::optional<Message> next_released_message(ShardSet holders);

 private:
  struct PendingWork {
    Round round = 0;
    std::uint64_t serving = 0;
    std::map<std::pair<std::size_t, std::size_t>, PartReceipt> notices{};  // by range and shard
  };
  struct HeldMessages {
    std::optional<Message> update;
    std::optional<Message> ready;  // the request for the next model must not overtake the update
  };
  enum class PartsStatus : std::uint8_t { missing, invalid, valid };

  PartsStatus status_of_parts(const FrameHeader& update, ShardSet holders) const;
  void recheck_all();

  CopyPlan plan_;
  std::map<ClientId, PendingWork> work_;
  std::map<ClientId, HeldMessages> held_;
  std::set<ClientId> changed_;  // clients with news since next_released_message() last checked them
};

}  // namespace gossamer
