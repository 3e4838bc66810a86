#include "server/copies/copy_gate.h"

namespace gossamer {

void CopyGate::track_order(const ShardOrder& order, std::uint64_t number) {
  switch (order.kind) {
    using Kind = ShardOrder::Kind;
    case Kind::begin:
      work_.clear();
      return recheck_all();
    case Kind::serve:
    case Kind::serve_again:
    case Kind::serve_difference:
    case Kind::hold:
      work_[order.client] = {order.round, number};
      break;
    case Kind::add:
    case Kind::add_stale:
    case Kind::forget:
      work_.erase(order.client);
      break;
    default:
      return;
  }
  changed_.insert(order.client);
}

std::uint64_t CopyGate::last_serve_order_of(ClientId client) const {
  const auto work = work_.find(client);
  return work == work_.end() ? 0 : work->second.serving;
}

bool CopyGate::hold_back(const Message& message) {
  const FrameHeader& header = message.frame.header;
  if (header.type == FrameType::update) {
    held_[header.client].update = message;
    changed_.insert(header.client);
    return true;
  }
  const auto held = held_.find(header.client);
  if (held == held_.end() || header.type != FrameType::ready) return false;
  held->second.ready = message;
  return true;
}

void CopyGate::record_notice(std::size_t shard, const PartReceipt& notice) {
  const auto work = work_.find(notice.client);
  const auto ranges = plan_.ranges_of(shard);
  if (work == work_.end() || work->second.serving != notice.serving) return;
  if (notice.range != ranges[0] && notice.range != ranges[1]) return;
  work->second.notices[{notice.range, shard}] = notice;
  changed_.insert(notice.client);
}

void CopyGate::forget_shard(std::size_t shard) {
  for (auto& entry : work_) {
    for (const std::size_t range : plan_.ranges_of(shard)) entry.second.notices.erase({range, shard});
  }
  recheck_all();
}

void CopyGate::recheck_all() {
  for (const auto& entry : held_) changed_.insert(entry.first);
}

std::optional<Message> CopyGate::next_released_message(ShardSet holders) {
  for (; !changed_.empty(); changed_.erase(changed_.begin())) {
    const auto found = held_.find(*changed_.begin());
    if (found == held_.end()) continue;
    HeldMessages& held = found->second;
    if (!held.update) return std::move(held_.extract(found).mapped().ready);
    const PartsStatus parts = status_of_parts(held.update->frame.header, holders);
    if (parts == PartsStatus::missing) continue;
    std::optional<Message> update = std::exchange(held.update, std::nullopt);
    if (!held.ready) held_.erase(found);
    if (parts == PartsStatus::invalid) {
      update->frame.header.elements = 0;
      update->frame = make_frame(update->frame.header, {});
    }
    return update;
  }
  return std::nullopt;
}

CopyGate::PartsStatus CopyGate::status_of_parts(const FrameHeader& update, ShardSet holders) const {
  const auto work = work_.find(update.client);
  // Let an update that nobody awaits pass: the coordinator will not add it, but learns that the client is
  // done.
  if (work == work_.end() || work->second.round != update.round) return PartsStatus::valid;
  const auto& notices = work->second.notices;
  bool is_valid = true;
  for (std::size_t range = 1; range < plan_.shards(); ++range) {
    std::optional<std::uint64_t> checksum;
    for (const std::size_t shard : plan_.holders_of(range)) {
      if ((holders & set_of_one_shard(shard)) == 0) continue;
      const auto found = notices.find({range, shard});
      if (found == notices.end()) return PartsStatus::missing;
      const PartReceipt& notice = found->second;
      is_valid = is_valid && notice.well && checksum.value_or(notice.checksum) == notice.checksum;
      checksum = notice.checksum;
    }
  }
  return is_valid ? PartsStatus::valid : PartsStatus::invalid;
}

}  // namespace gossamer
