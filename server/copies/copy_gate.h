#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "comms/copies/copy_codec.h"
#include "comms/transport.h"

namespace gossamer {

// Holds a client's update back at shard 0 until every holder of every range has its part. So an order to add
// it can be carried out by whoever is left. Keeps one update per client at most. No I/O and no clock.
class CopyGate {
 public:
  explicit CopyGate(CopyPlan plan) : plan_(plan) {}

  // Every order, with its number.
  void follow(const ShardOrder& order, std::uint64_t number);
  // The client's last serving; 0 if its work is over.
  std::uint64_t serving_of(ClientId client) const;

  // Takes a message of an admitted client. Returns false if it is not held back.
  bool hold(const Message& message);
  void note(std::size_t shard, const CopyNotice& notice);
  // The shard's parts are gone with it, and nobody waits for its notices.
  void forget_shard(std::size_t shard);
  // The client's connection to shard 0 is gone.
  void forget_client(ClientId client) { held_.erase(client); }

  // The next message that may pass. An update has lost its content if a part is invalid, or if the holders of
  // a range have different ones, so that the coordinator refuses it.
  std::optional<Message> next(ShardSet holders);

 private:
  struct Work {
    Round round = 0;
    std::uint64_t serving = 0;
    std::map<std::pair<std::size_t, std::size_t>, CopyNotice> notices{};  // by range and shard
  };
  struct Held {
    std::optional<Message> update;
    std::optional<Message> ready;  // the request for the next model must not overtake the update
  };
  enum class Parts : std::uint8_t { missing, invalid, valid };

  Parts parts_of(const FrameHeader& update, ShardSet holders) const;
  void look_at_all();

  CopyPlan plan_;
  std::map<ClientId, Work> work_;
  std::map<ClientId, Held> held_;
  std::set<ClientId> changed_;  // since next() last looked at them
};

}  // namespace gossamer
