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
  // The orders that an earlier process has journaled.
  struct PastOrders {
    std::uint64_t first = 0;  // the number of the first order
    std::vector<ShardOrder> orders{};
    ShardSet holders = 0;  // the holders after the last order

    std::uint64_t end() const noexcept { return first + orders.size(); }
  };

  // Reads the journal's records, if it has any. Call before the replay. Throws FileError if they are invalid.
  std::optional<PastOrders> open(Journal& journal);
  // Continues with shards that have kept their ranges. Drops the orders that the replay repeats.
  void continue_after(const PastOrders& past);
  // Restarts the shards at the checkpoint, and discards the journal's events if they have records. Returns
  // the number of the first order, which is random so that no shard of another history matches it.
  std::uint64_t restart_at_checkpoint();

  // Queues an order, and returns its number.
  std::uint64_t add(const ShardOrder& order);
  // Marks the end of an event. Throws FileError if the replay ends with fewer commits than the shards have.
  void end_event(ShardSet holders);
  bool is_replaying() const noexcept { return replayed_ < events_; }
  // Writes the new orders and the holders to the journal. Call only between events.
  void write(ShardSet holders);

  const std::vector<ShardOrder>& unsent() const noexcept { return unsent_; }
  // Returns the unsent orders once they are on disk. Call only between events.
  std::vector<ShardOrder> take_unsent(ShardSet holders);

 private:
  using Key = std::tuple<ShardOrder::Kind, ClientId, Round>;

  static Key key_of(const ShardOrder& order);
  void drop_replayed_orders();

  Journal* journal_ = nullptr;
  bool has_records_ = false;
  // Counts of the journal's events: all, those before its last record of orders, and those replayed so far.
  std::int64_t events_ = 0, covered_ = 0, replayed_ = 0;
  std::uint64_t first_ = 0;  // the number of the first unsent order
  std::vector<ShardOrder> unsent_;
  std::size_t written_ = 0;      // how many unsent orders are already in the journal
  std::multiset<Key> recorded_;  // journaled orders that the replay has not repeated yet
};

}  // namespace gossamer
