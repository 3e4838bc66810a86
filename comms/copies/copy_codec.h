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

// The frames of a server whose ranges have replicas (docs/internals/copies.md). codec.h's rules apply.

// A set of shards, in which bit s stands for shard s.
using ShardSet = std::uint64_t;
constexpr ShardSet set_of_one_shard(std::size_t shard) noexcept { return ShardSet{1} << shard; }

// Places the replicas. Shards 1 to S - 1 form a ring, in which each holds its own range and a replica of its
// predecessor's (Li et al.: "Scaling distributed machine learning with the parameter server", OSDI 2014). The
// journal is the replica of range 0. Ranges and shards are counted from 1 here.
class CopyPlan {
 public:
  static constexpr std::int64_t kLeastShards = 3;

  explicit CopyPlan(std::size_t shards) : shards_(shards) {}

  std::size_t shards() const noexcept { return shards_; }
  ShardSet all() const noexcept { return (ShardSet{2} << (shards_ - 1)) - 2; }
  // Return a range's two holders, or a shard's two ranges. The first entry is the argument itself.
  std::array<std::size_t, 2> holders_of(std::size_t range) const noexcept {
    return {range, range % (shards_ - 1) + 1};
  }
  std::array<std::size_t, 2> ranges_of(std::size_t shard) const noexcept {
    return {shard, shard == 1 ? shards_ - 1 : shard - 1};
  }
  // Returns the holder that sends the range to clients; nothing if neither is among `holders`.
  std::optional<std::size_t> serving_holder_of(std::size_t range, ShardSet holders) const noexcept;
  // Returns the first range that none of `holders` holds, if any.
  std::optional<std::size_t> first_range_without_holder(ShardSet holders) const noexcept;

 private:
  std::size_t shards_;
};

// A shard's answer to the welcome of shard 0. Without replicas it is sent as an `address` frame.
struct CopyRegistration {
  std::string address;         // the shard's address for clients
  std::uint64_t position = 0;  // the number of the next order that it expects; 0: it holds no ranges
};

// The shards' addresses, which shard 0 sends to a client. Empty for shard 0 and for a lost shard.
struct CopyRoster {
  std::vector<std::string> addresses;
};

// A command of shard 0 to another shard. Orders are numbered; a `serve` order's number is its "serving".
struct CopyCommand {
  enum class Kind : std::uint8_t {  // numbered without gaps, up to kLast
    carry_out = 1,                  // apply the orders to both ranges
    show,                           // answer these read-only orders for the served ranges, then send CopyDone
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

// A shard's notice that it has a client's part for one range. `well` is false if the part is invalid.
struct PartReceipt {
  ClientId client = 0;
  std::size_t range = 0;
  std::uint64_t serving = 0;
  std::uint64_t checksum = 0;  // the checksum of the part's payload
  bool well = true;
  ShardTraffic traffic{};  // the shard's traffic since its last notice
};

using CopyMessage = std::variant<CopyRegistration, CopyRoster, CopyCommand, CopyDone, PartReceipt>;
// Encodes a message about replicas. `client` is the receiver of a roster.
Frame encode_copy_message(std::uint64_t run_id, const CopyMessage& message, ClientId client = 0);
Result<CopyMessage> decode_copy_message(const Frame& frame);
// Decodes a message of the type `Wanted`. Returns `malformed` for any other message too.
template <class Wanted>
Result<Wanted> decode_copy_message_as(const Frame& frame) {
  auto message = decode_copy_message(frame);
  if (!message) return message.fault();
  if (auto* const wanted = std::get_if<Wanted>(&message.value())) return std::move(*wanted);
  return malformed("an unexpected message about replicas");
}
// Returns the addresses in a CopyRoster, or in the `roster` frame of a server without replicas.
Result<std::vector<std::string>> decode_shard_addresses(const Frame& frame);

// Splits the orders into batches of at most kOrdersPerFrame.
std::vector<std::span<const ShardOrder>> per_frame(std::span<const ShardOrder> orders);

// Returns the number of the order that served a model, which its header has in `samples`.
inline std::uint64_t serve_order_of_model(const FrameHeader& model) noexcept {
  return static_cast<std::uint64_t>(model.samples);
}
inline Frame with_serve_order(Frame model, std::uint64_t serving) {
  model.header.samples = static_cast<std::int64_t>(serving);
  return model;
}

// Returns the range that an update's part belongs to. Parts for shards other than 0 reuse header fields:
// `samples` has the range, and `sequence` the number of the `serve` order that they answer.
inline std::size_t range_of_part(const FrameHeader& part) noexcept {
  return static_cast<std::size_t>(part.samples);
}
inline std::uint64_t serve_order_of_part(const FrameHeader& part) noexcept { return part.sequence; }
inline Frame as_update_part(Frame update, std::size_t range, std::uint64_t serving) {
  update.header.samples = static_cast<std::int64_t>(range);
  update.header.sequence = serving;
  return update;
}

// Marks a section, or a `state` frame with a piece of a snapshot, as belonging to `range`.
inline Frame tagged_with_range(Frame frame, std::size_t range) {
  frame.header.shard = static_cast<std::uint8_t>(range);
  return frame;
}

}  // namespace gossamer
