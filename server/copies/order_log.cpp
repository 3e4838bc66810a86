#include "server/copies/order_log.h"

#include <algorithm>
#include <random>
#include <string>
#include <utility>

#include "comms/memory_archive.h"
#include "core/error.h"

namespace gossamer {
namespace {

struct RecordHead {
  std::uint64_t first = 0;
  ShardSet holders = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(first, holders);
  }
};

// Appends a record's orders to `past`. Returns false if it is invalid, or does not follow the earlier ones.
bool read_record(const std::string& record, bool is_first, OrderLog::PastOrders& past) {
  std::span<const std::byte> rest = std::as_bytes(std::span(record));
  if (rest.size() < sizeof(RecordHead)) return false;
  const auto head = read_fields<RecordHead>(rest);
  if (is_first) past.first = head.first;
  if (head.first != past.end()) return false;
  past.holders = head.holders;
  for (rest = rest.subspan(sizeof head); !rest.empty();) {
    const auto bytes = rest.first(std::min(rest.size(), kOrdersPerFrame * kShardOrderBytes));
    rest = rest.subspan(bytes.size());
    const auto orders = decode_orders({{.type = FrameType::order}, {nullptr, bytes}});
    if (!orders) return false;
    past.orders.insert(past.orders.end(), orders.value().begin(), orders.value().end());
  }
  return true;
}

}  // namespace

std::optional<OrderLog::PastOrders> OrderLog::open(Journal& journal) {
  journal_ = &journal;
  const Journal::Orders found = journal.orders();
  events_ = found.events;
  covered_ = found.covered;
  has_records_ = !found.records.empty();
  if (!has_records_) return std::nullopt;
  PastOrders past;
  for (const std::string& record : found.records) {
    if (!read_record(record, &record == found.records.data(), past))
      throw FileError(
          "cannot go on with the run: its journal.bin has invalid orders; delete it to go on from "
          "the last checkpoint");
  }
  return past;
}

void OrderLog::continue_after(const PastOrders& past) {
  first_ = past.end();
  unsent_.clear();
  for (const ShardOrder& order : past.orders) recorded_.insert(key_of(order));
}

std::uint64_t OrderLog::restart_at_checkpoint() {
  if (has_records_) {
    journal_->discard();
    events_ = covered_ = 0;
  }
  std::random_device device;
  first_ = std::uniform_int_distribution<std::uint64_t>(1, std::uint64_t{1} << 62U)(device);
  return first_;
}

std::uint64_t OrderLog::add(const ShardOrder& order) {
  unsent_.push_back(order);
  return first_ + unsent_.size() - 1;
}

void OrderLog::end_event(ShardSet holders) {
  if (!is_replaying()) return write(holders);
  if (++replayed_ == covered_) drop_replayed_orders();
}

// Treats serving a difference as serving a model: a replayed roll call sends whole models in either case.
OrderLog::Key OrderLog::key_of(const ShardOrder& order) {
  const bool is_difference = order.kind == ShardOrder::Kind::serve_difference;
  return {is_difference ? ShardOrder::Kind::serve : order.kind, order.client, order.round};
}

// Drops the orders that the replay has repeated, since the shards have them. New orders stay, as after a
// run.rounds that was raised. Throws if the replay ended early, which leaves other ranges ahead of range 0.
void OrderLog::drop_replayed_orders() {
  using Kind = ShardOrder::Kind;
  std::multiset<Key> recorded = std::exchange(recorded_, {});
  std::vector<ShardOrder> fresh;
  for (const ShardOrder& order : unsent_) {
    if (order.kind != Kind::serve_again && recorded.extract(key_of(order)).empty()) fresh.push_back(order);
  }
  unsent_ = std::move(fresh);
  if (recorded.contains(key_of({Kind::commit})) || recorded.contains(key_of({Kind::commit_over})))
    throw FileError(
        "cannot go on with the run: its other shards are beyond run.rounds or run.target_accuracy; start all "
        "processes again, shard 0 with run.resume, to go on from the last checkpoint");
}

void OrderLog::write(ShardSet holders) {
  std::string record(sizeof(RecordHead), '\0');
  write_fields(std::as_writable_bytes(std::span(record)), RecordHead{first_ + written_, holders});
  for (const auto some : per_frame(std::span(unsent_).subspan(std::exchange(written_, unsent_.size())))) {
    const Frame frame = encode_orders(0, some);
    record.append(reinterpret_cast<const char*>(frame.payload.bytes.data()), frame.payload.size());
  }
  journal_->add_orders(record);
}

std::vector<ShardOrder> OrderLog::take_unsent(ShardSet holders) {
  if (written_ < unsent_.size()) write(holders);
  if (!unsent_.empty()) journal_->sync();
  first_ += unsent_.size();
  written_ = 0;
  return std::exchange(unsent_, {});
}

}  // namespace gossamer
