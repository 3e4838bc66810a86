#include "comms/copies/copy_codec.h"

#include <utility>

#include "comms/codec.h"
#include "comms/memory_archive.h"

namespace gossamer {

std::optional<std::size_t> CopyPlan::server_of(std::size_t range, ShardSet holders) const noexcept {
  for (const std::size_t shard : holders_of(range)) {
    if ((holders & only_shard(shard)) != 0) return shard;
  }
  return std::nullopt;
}

std::optional<std::size_t> CopyPlan::lost_range(ShardSet holders) const noexcept {
  for (std::size_t range = 1; range < shards_; ++range) {
    if (!server_of(range, holders)) return range;
  }
  return std::nullopt;
}

Frame encode_command(std::uint64_t run_id, const CopyCommand& command) {
  Frame frame = for_range(encode_orders(run_id, command.orders), command.range);
  frame.header.samples = static_cast<std::int64_t>(command.kind);
  frame.header.sequence = command.position;
  frame.header.elements = command.holders;
  return frame;
}

Result<CopyCommand> decode_command(const Frame& frame) {
  const FrameHeader& header = frame.header;
  auto orders = decode_orders(frame);
  if (!orders) return orders.fault();
  if (header.samples < 1 || header.samples > static_cast<std::int64_t>(CopyCommand::kLast))
    return malformed("unknown command " + std::to_string(header.samples));
  return CopyCommand{static_cast<CopyCommand::Kind>(header.samples), header.sequence, header.elements,
                     static_cast<std::size_t>(header.client), std::move(orders).value()};
}

Frame encode_notice(std::uint64_t run_id, const CopyNotice& notice) {
  ByteBuffer bytes(sizeof(ShardTraffic));
  write_fields(bytes, notice.traffic);
  return make_frame({.type = FrameType::part,
                     .run_id = run_id,
                     .client = notice.client,
                     .sequence = notice.serving,
                     .weight = notice.well ? 1.0 : 0.0,
                     .samples = static_cast<std::int64_t>(notice.range),
                     .elements = notice.checksum},
                    SharedBytes::of(std::move(bytes)));
}

Result<CopyNotice> decode_notice(const Frame& frame) {
  const FrameHeader& header = frame.header;
  if (header.type != FrameType::part) return unexpected(header.type);
  if (frame.payload.size() != sizeof(ShardTraffic)) return malformed("invalid notice of a part");
  return CopyNotice{header.client,      static_cast<std::size_t>(header.samples),
                    header.sequence,    header.elements,
                    header.weight == 1, read_fields<ShardTraffic>(frame.payload.bytes)};
}

}  // namespace gossamer
