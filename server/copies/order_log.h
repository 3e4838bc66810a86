#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "comms/copies/copy_codec.h"
#include "server/journal/journal.h"

namespace gossamer {

// Numbers the orders for the further shards, and has each on disk before it leaves. So a shard 0 that was
// started again can give every shard exactly the orders that it has missed. One thread.
//
// A record in the journal follows each event: the number of its first order (u64), the holders (u64), and the
// orders as on the wire.
class OrderLog {
 public:
  // The records of an earlier process.
  struct Past {
    std::uint64_t first = 0;  // the number of the first order
    std::vector<ShardOrder> orders{};
    ShardSet holders = 0;  // at the end

    std::uint64_t end() const noexcept { return first + orders.size(); }
  };

  // Before the replay. Not set if the journal has no records; throws FileError if they are invalid.
  std::optional<Past> open(Journal& journal);
  // The shards have kept their ranges. Orders that the replay makes once more are dropped.
  void go_on(const Past& past);
  // The shards begin at the checkpoint, and the journal's events are void if they have records. Returns the
  // number of the first order: a random one, so that no shard of another history has it.
  std::uint64_t begin_anew();

  // Returns its number.
  std::uint64_t add(const ShardOrder& order);
  // After each event. Throws FileError if the replay ends with fewer commits than the shards have had.
  void handled(ShardSet holders);
  bool is_replaying() const noexcept { return replayed_ < events_; }
  // Between events.
  void write(ShardSet holders);

  const std::vector<ShardOrder>& unsent() const noexcept { return unsent_; }
  // Between events. Returns them once they are on disk.
  std::vector<ShardOrder> take_unsent(ShardSet holders);

 private:
  using Key = std::tuple<ShardOrder::Kind, ClientId, Round>;

  static Key key_of(const ShardOrder& order);
  void drop_recorded();

  Journal* journal_ = nullptr;
  bool has_records_ = false;
  std::int64_t events_ = 0, covered_ = 0, replayed_ = 0;  // as Journal::Orders; the last: so far
  std::uint64_t first_ = 0;                               // the number of the first unsent order
  std::vector<ShardOrder> unsent_;
  std::size_t written_ = 0;      // unsent orders in the journal
  std::multiset<Key> recorded_;  // the past's orders, until the replay has made them again
};

}  // namespace gossamer
