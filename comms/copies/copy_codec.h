#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "comms/codec.h"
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

// A further shard's answer to the welcome of shard 0. Without copies it is an `address` frame.
struct CopyRegistration {
  std::string address;         // where clients find it
  std::uint64_t position = 0;  // the number of its next order; 0: it has no ranges
};

// From shard 0 to a client: an address per shard, empty for shard 0 and for a lost one.
struct CopyRoster {
  std::vector<std::string> addresses;
};

// From shard 0 to another shard. Orders are numbered, and the number of a `serve` is its serving.
struct CopyCommand {
  enum class Kind : std::uint8_t {  // numbered without gaps, up to kLast
    carry_out = 1,                  // the orders, on both ranges
    show,                           // answer these unnumbered orders for the served ranges, then CopyDone
    reset,                          // forget both ranges; sections or pieces of snapshots follow
    start,                          // the ranges are complete at `position`; answer with CopyDone
    snapshot,                       // send `range` in pieces, then CopyDone
  };
  static constexpr Kind kLast = Kind::snapshot;

  Kind kind = Kind::carry_out;
  std::uint64_t position = 0;  // the number of the next order
  ShardSet holders = 0;        // the shards whose ranges are up to date
  std::size_t range = 0;
  std::vector<ShardOrder> orders{};  // at most kOrdersPerFrame
};
struct CopyDone {};

// Bytes of models that a shard has sent, and of parts that it has received for a served range or for a copy.
struct ShardTraffic {
  std::uint64_t down = 0, up = 0, copies = 0;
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

using CopyMessage = std::variant<CopyRegistration, CopyRoster, CopyCommand, CopyDone, CopyNotice>;
// `client`: the receiver of a roster.
Frame encode_copies(std::uint64_t run_id, const CopyMessage& message, ClientId client = 0);
Result<CopyMessage> decode_copies(const Frame& frame);
// `malformed` also if the frame has another message.
template <class Wanted>
Result<Wanted> decode_copies_as(const Frame& frame) {
  auto message = decode_copies(frame);
  if (!message) return message.fault();
  if (auto* const wanted = std::get_if<Wanted>(&message.value())) return std::move(*wanted);
  return malformed("an unexpected message about replicas");
}
// The addresses in a CopyRoster, or in the `roster` frame of a server without copies.
Result<std::vector<std::string>> decode_shard_addresses(const Frame& frame);

// The orders in pieces of at most kOrdersPerFrame.
std::vector<std::span<const ShardOrder>> per_frame(std::span<const ShardOrder> orders);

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

// For a section, or for a `state` frame with a piece of a snapshot.
inline Frame for_range(Frame frame, std::size_t range) {
  frame.header.shard = static_cast<std::uint8_t>(range);
  return frame;
}

}  // namespace gossamer
