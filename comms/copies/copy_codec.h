#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "comms/shard_codec.h"

namespace gossamer {

// The frames of a server whose ranges have copies (docs/internals/copies.md); the rules are codec.h's.

// Bit s stands for shard s.
using ShardSet = std::uint64_t;
constexpr ShardSet only_shard(std::size_t shard) noexcept { return ShardSet{1} << shard; }

// Shards 1 to S - 1 form a ring, in which each holds its own range and a copy of its predecessor's (Li et
// al.: "Scaling distributed machine learning with the parameter server", OSDI 2014). The journal is the copy
// of range 0. Ranges and shards are counted from 1 here.
class CopyPlan {
 public:
  static constexpr std::int64_t kLeastShards = 3;

  explicit CopyPlan(std::size_t shards) : shards_(shards) {}

  std::size_t shards() const noexcept { return shards_; }
  ShardSet all() const noexcept { return (ShardSet{2} << (shards_ - 1)) - 2; }
  // In both, the first one is the shard's own range.
  std::array<std::size_t, 2> holders_of(std::size_t range) const noexcept {
    return {range, range % (shards_ - 1) + 1};
  }
  std::array<std::size_t, 2> ranges_of(std::size_t shard) const noexcept {
    return {shard, shard == 1 ? shards_ - 1 : shard - 1};
  }
  // The holder that sends the range to clients; not set if neither is among `holders`.
  std::optional<std::size_t> server_of(std::size_t range, ShardSet holders) const noexcept;
  // The first range without a holder.
  std::optional<std::size_t> lost_range(ShardSet holders) const noexcept;

 private:
  std::size_t shards_;
};

// From shard 0 to another shard. Orders are numbered, and the number of a `serve` is its serving.
struct CopyCommand {
  enum class Kind : std::uint8_t {  // numbered without gaps, up to kLast
    carry_out = 1,                  // the orders, on both ranges
    show,                           // answer these unnumbered orders for the served ranges, then say ready
    reset,                          // forget both ranges; sections or pieces of snapshots follow
    start,                          // the ranges are complete; say ready
    snapshot,                       // send `range` in pieces, then say ready
  };
  static constexpr Kind kLast = Kind::snapshot;

  Kind kind = Kind::carry_out;
  std::uint64_t position = 0;  // the number of the next order
  ShardSet holders = 0;        // the shards whose ranges are up to date
  std::size_t range = 0;
  std::vector<ShardOrder> orders{};  // at most kOrdersPerFrame
};
Frame encode_command(std::uint64_t run_id, const CopyCommand& command);
Result<CopyCommand> decode_command(const Frame& frame);

// Bytes of models that a shard has sent, and of parts that it has received for a served range or for a copy.
struct ShardTraffic {
  std::uint64_t down = 0, up = 0, copies = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(down, up, copies);
  }
};

// A shard has a client's part for one range. Not `well`: the part is no change of this range.
struct CopyNotice {
  ClientId client = 0;
  std::size_t range = 0;
  std::uint64_t serving = 0;
  std::uint64_t checksum = 0;  // the payload's
  bool well = true;
  ShardTraffic traffic{};  // since the shard's last notice
};
Frame encode_notice(std::uint64_t run_id, const CopyNotice& notice);
Result<CopyNotice> decode_notice(const Frame& frame);

// A model has its serving in `samples`.
inline std::uint64_t serving_of_model(const FrameHeader& model) noexcept {
  return static_cast<std::uint64_t>(model.samples);
}
inline Frame with_serving(Frame model, std::uint64_t serving) {
  model.header.samples = static_cast<std::int64_t>(serving);
  return model;
}

// A part for a further shard names its range and the serving that it answers. The first part alone has the
// update's own `samples` and `sequence`.
inline std::size_t range_of_part(const FrameHeader& part) noexcept {
  return static_cast<std::size_t>(part.samples);
}
inline std::uint64_t serving_of_part(const FrameHeader& part) noexcept { return part.sequence; }
inline Frame as_part(Frame update, std::size_t range, std::uint64_t serving) {
  update.header.samples = static_cast<std::int64_t>(range);
  update.header.sequence = serving;
  return update;
}

// Sections and pieces of snapshots name their range in `client`; welcome, address and roster have
// server.replicas in `samples`.
inline Frame for_range(Frame frame, std::size_t range) {
  frame.header.client = static_cast<ClientId>(range);
  return frame;
}
inline Frame with_copies(Frame frame) {
  frame.header.samples = 1;
  return frame;
}
inline bool has_copies(const FrameHeader& header) noexcept { return header.samples == 1; }

}  // namespace gossamer
