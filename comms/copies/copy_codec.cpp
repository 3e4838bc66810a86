#include "comms/copies/copy_codec.h"

#include <algorithm>

#include "comms/messages/control_message.h"
#include "comms/peer_codec.h"

namespace gossamer {

std::optional<std::size_t> CopyPlan::serving_holder_of(std::size_t range, ShardSet holders) const noexcept {
  for (const std::size_t shard : holders_of(range)) {
    if ((holders & set_of_one_shard(shard)) != 0) return shard;
  }
  return std::nullopt;
}

std::optional<std::size_t> CopyPlan::first_range_without_holder(ShardSet holders) const noexcept {
  for (std::size_t range = 1; range < shards_; ++range) {
    if (!serving_holder_of(range, holders)) return range;
  }
  return std::nullopt;
}

void serialize(auto& archive, CopyRegistration& registration) {
  archive(registration.address, registration.position);
}
void serialize(auto& archive, CopyRoster& roster) { archive(roster.addresses); }
void serialize(auto& archive, ShardOrder& order) {
  archive(order.kind, order.client, order.round, order.value);
}
void serialize(auto& archive, CopyCommand& command) {
  archive(command.kind, command.position, command.holders, command.range, command.orders);
}
void serialize(auto&, CopyDone&) {}
void serialize(auto& archive, PartReceipt& notice) {
  archive(notice.client, notice.range, notice.serving, notice.checksum, notice.well, notice.traffic.down,
          notice.traffic.up, notice.traffic.copies);
}

Frame encode_copy_message(std::uint64_t run_id, const CopyMessage& message, ClientId client) {
  return encode_control(FrameType::copies, run_id, client, message);
}

Result<CopyMessage> decode_copy_message(const Frame& frame) {
  constexpr std::size_t kMostBytes = 1U << 16U;  // a payload size that every connection accepts
  auto message = decode_control<CopyMessage>(frame, FrameType::copies, kMostBytes);
  if (!message) return message;
  if (const auto* const roster = std::get_if<CopyRoster>(&message.value())) {
    if (!std::ranges::all_of(roster->addresses, fits_roster)) return malformed("an invalid address");
  } else if (const auto* const notice = std::get_if<PartReceipt>(&message.value())) {
    if (notice->client < 0) return malformed("a notice about a negative client");
  } else if (const auto* const command = std::get_if<CopyCommand>(&message.value())) {
    if (command->kind < CopyCommand::Kind::carry_out || command->kind > CopyCommand::kLast)
      return malformed("an unknown command");
    if (command->orders.size() > kOrdersPerFrame) return malformed("too many orders");
    for (const ShardOrder& order : command->orders) {
      if (const auto checked = check_order(order); !checked) return checked.fault();
    }
  }
  return message;
}

Result<std::vector<std::string>> decode_shard_addresses(const Frame& frame) {
  if (frame.header.type == FrameType::roster) return decode_roster(frame);
  auto roster = decode_copy_message_as<CopyRoster>(frame);
  if (!roster) return roster.fault();
  return std::move(roster).value().addresses;
}

std::vector<std::span<const ShardOrder>> per_frame(std::span<const ShardOrder> orders) {
  std::vector<std::span<const ShardOrder>> pieces;
  for (; !orders.empty(); orders = orders.subspan(pieces.back().size()))
    pieces.push_back(orders.first(std::min(orders.size(), kOrdersPerFrame)));
  return pieces;
}

}  // namespace gossamer
