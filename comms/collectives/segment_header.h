#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "core/result.h"

namespace gossamer {

enum class SegmentKind : std::uint8_t {
  hello = 1,   // the first message to a peer; it may offer shared memory (hello_with())
  data = 2,    // a segment; the payload follows
  credit = 3,  // `consumed`; `sequence`, if not 0: so many segments, with the next message, have been sent
  failed = 4,  // the sender gives up; `sequence` is the rank that it has lost
  bye = 5,     // the sender is done with all its sums
  damaged = 6,  // asks for segment `sequence` again
  again = 7,    // the answer; the payload follows
};

// What goes before every segment over ZeroMQ (docs/internals/wire_format.md).
struct SegmentHeader {
  SegmentKind kind = SegmentKind::data;
  Rank from = 0;
  std::uint64_t group = 0;     // which group of peers
  std::uint64_t sequence = 0;  // of this segment among those to this peer, from 0
  std::uint64_t consumed = 0;  // how many segments of the receiver's the sender is done with
  std::uint64_t checksum = 0;  // XXH3-64 of the payload; 0 with keys, since CURVE checks it
};

// Tells a peer on the same host how to open a shared memory file. All zeros offer nothing.
struct MemoryOffer {
  std::uint32_t process = 0, descriptor = 0;
  std::uint64_t nonce = 0;  // a random number in the file's name
};
// A hello has neither a number nor a payload, so the offer takes their places on the wire.
inline SegmentHeader hello_with(const MemoryOffer& offer) {
  return {.kind = SegmentKind::hello,
          .sequence = std::uint64_t{offer.process} << 32U | offer.descriptor,
          .checksum = offer.nonce};
}
inline MemoryOffer offer_in(const SegmentHeader& hello) {
  return {static_cast<std::uint32_t>(hello.sequence >> 32U), static_cast<std::uint32_t>(hello.sequence),
          hello.checksum};
}

inline constexpr std::size_t kSegmentHeaderBytes = 48;
using SegmentHeaderBytes = std::array<std::byte, kSegmentHeaderBytes>;

SegmentHeaderBytes encode_segment_header(const SegmentHeader& header);
// Checks size, magic, version, its own checksum, kind and that the rank is one of `world_size`: `malformed`.
Result<SegmentHeader> decode_segment_header(std::span<const std::byte> bytes, int world_size);

}  // namespace gossamer
