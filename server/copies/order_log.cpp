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

// Returns false if the record is invalid, or does not follow the ones before.
bool read_record(const std::string& record, bool is_first, OrderLog::Past& past) {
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

std::optional<OrderLog::Past> OrderLog::open(Journal& journal) {
  journal_ = &journal;
  const Journal::Orders found = journal.orders();
  events_ = found.events;
  covered_ = found.covered;
  has_records_ = !found.records.empty();
  if (!has_records_) return std::nullopt;
  Past past;
  for (const std::string& record : found.records) {
    if (!read_record(record, &record == found.records.data(), past))
      throw FileError(
          "cannot go on with the run: its journal.bin has invalid orders; delete it to go on from "
          "the last checkpoint");
  }
  return past;
}

void OrderLog::go_on(const Past& past) {
  first_ = past.end();
  unsent_.clear();
}

std::uint64_t OrderLog::begin_anew() {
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

// The replay of a roll call makes other orders than the commit that it stands for, so the records count.
void OrderLog::handled(ShardSet holders) {
  if (!is_replaying()) return write(holders);
  if (++replayed_ <= covered_) unsent_.clear();
}

void OrderLog::write(ShardSet holders) {
  std::string record(sizeof(RecordHead), '\0');
  write_fields(std::as_writable_bytes(std::span(record)), RecordHead{first_ + written_, holders});
  while (written_ < unsent_.size()) {
    const std::size_t count = std::min(unsent_.size() - written_, kOrdersPerFrame);
    const Frame frame = encode_orders(0, std::span(unsent_).subspan(written_, count));
    record.append(reinterpret_cast<const char*>(frame.payload.bytes.data()), frame.payload.size());
    written_ += count;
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
