#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "core/buffers.h"
#include "core/notes/notes.h"
#include "core/result.h"
#include "core/types.h"

namespace gossamer {

// The byte layout of everything here is docs/internals/wire_format.md.

enum class FrameType : std::uint8_t {  // numbered without gaps, up to kLastFrameType
  hello = 1,      // client -> server: I am `client` (or kUnassignedClient: number me), attempt `sequence`;
                  // I still have my update of `round`; payload: Hello (codec.h)
  welcome = 2,    // server -> client: you are in, as `client`; payload: the folder of checkpoints that the
                  // server shares with it, as text, or nothing
  refuse = 3,     // server -> client: payload is the reason, as text; do not come back unchanged
  model = 4,      // server -> client: train this model for `round`; payload: the compressed model
  update = 5,     // client -> server: the outcome of `round`; payload: the compressed update
  heartbeat = 6,  // either way: I am here
  finish = 7,     // server -> client: the run is over; payload is the reason, as text
  leave = 8,      // client -> server: going away; payload is the reason, as text
  cancel = 9,     // server -> client: the work of `round` is not waited for any more
  ready = 10,     // client -> server: send me the model now (sync.pull = on_request)
  // Between peers, and between a peer and who keeps the run (the recorder):
  report = 11,      // peer -> recorder: what a round of work came to (peer_codec.h)
  state = 12,       // peer -> recorder: the peer's model after `round`; payload: its floats
  roster = 13,      // recorder -> peer: who is where; payload: addresses (peer_codec.h)
  address = 14,     // peer -> recorder: where I listen; payload: the address, as text
  grant = 15,       // recorder -> peer: `round` may begin; sequence 1: and its state is asked for
  show = 16,        // recorder -> peer: your state, please
  share = 17,       // peer `client` -> peer `sequence`: my model; payload: the compressed model
  difference = 18,  // the answer: what my model has taken from yours; payload: like a model
  lost = 19,        // recorder -> peer: `client` is not among us any more;
                    // shard -> shard 0: I have lost `client`
  // Between the shards of a server (shard_codec.h):
  order = 20,    // shard 0 -> shard: do this; payload: orders
  section = 21,  // either way: one of the vectors that a shard holds; payload: its floats
  part = 22,     // shard -> shard 0: `client`'s part of its update of `round` is here
  linked = 23,   // shard -> shard 0: `client` has a connection to me

  rejected = 24,  // server -> client: your update of `round` does not count; payload is the reason, as text;
                  // sequence 1: and you are out of the run

  // Between transports (long_payloads.h):
  want = 25,   // your payload, please: from byte `sequence` up to `elements`
  chunk = 26,  // its bytes from `sequence` on

  repeat = 27,  // server -> client: your update of `round` again, which your hello says you have

  description = 28,  // server -> client: the run, before the client joins it (run_description.h)

  // Across a cut of the model:
  activation = 29,  // device <-> edge: the values at the cut
  gradient = 30,    // their gradient
  stage = 31,       // a tensor within a pipeline, or between it and its leader (pipeline/messages.h)

  // Each carries the control messages of one protocol (control_message.h):
  membership = 32,  // between elastic peers and their leader
  copies = 33,      // between a shard 0 with copies and its shards and clients
  pipeline = 34,    // between a pipeline's stages and its leader

  site = 35,  // client -> server: the end of its record, or a refusal by its policy (engine/site/notices.h)

  clock = 36,  // server -> client, with devices.emulated: the run has lasted `sequence` microseconds
};
inline constexpr FrameType kLastFrameType = FrameType::clock;

// What a client that has been admitted says to its server. A driver asks this of every frame, so that a new
// type is let through or dropped in one place.
bool is_from_member(FrameType type) noexcept;

// The fixed part of every frame. Fields that a type does not use are zero.
struct FrameHeader {
  FrameType type = FrameType::heartbeat;
  std::uint64_t run_id = 0;
  Round round = 0;
  ClientId client = 0;
  std::uint64_t sequence = 0;
  double weight = 0;
  double train_loss = 0;
  std::int64_t samples = 0;
  std::uint64_t elements = 0;          // floats that the payload stands for
  std::uint64_t payload_bytes = 0;     // set by make_frame()
  std::uint64_t payload_checksum = 0;  // XXH3-64 of the payload; set by make_frame()
  std::uint8_t shard = 0;              // of a model, section or state: whose range it is
  Notes notes{};                       // of a model, an update or a report

  bool operator==(const FrameHeader&) const = default;
};

struct Frame {
  FrameHeader header;
  SharedBytes payload;

  // Header, notes and payload: what bytes_up and bytes_down count.
  std::size_t wire_bytes() const noexcept;
};

// magic u32, version u16, type u8, shard u8, the other fields above in order, then the header's own checksum
// (XXH3-64 of the 88 bytes before it and the notes); little-endian, no padding. The notes follow.
inline constexpr std::size_t kFrameHeaderBytes = 96;
inline constexpr std::size_t kMostHeaderBytes = kFrameHeaderBytes + Notes::kMostBytes;
inline constexpr std::uint32_t kFrameMagic = 0x4D534F47;  // "GOSM" on the wire
inline constexpr std::uint16_t kWireVersion = 1;
using HeaderBytes = std::vector<std::byte>;

// Joins a header and a payload: fills in payload_bytes and payload_checksum, in one pass over the payload. A
// frame made of another one by changing other fields of its header needs no second pass: that is how a model
// is hashed once and sent to many (codec.h, readdress()).
Frame make_frame(FrameHeader header, SharedBytes payload);

// Writes the header (by cereal) and its notes.
HeaderBytes encode_header(const FrameHeader& header);

// Checks type, shard and every field's range, and that payload_bytes <= max_payload_bytes.
Result<std::monostate> check_header(const FrameHeader& header, std::uint64_t max_payload_bytes);

// Checks length, magic, version, checksum, what check_header() does, and then the notes: all before anything
// is allocated for the payload.
// Whatever the bytes, the result is a header that encode_header() could have written, or `malformed`.
Result<FrameHeader> decode_header(std::span<const std::byte> bytes, std::uint64_t max_payload_bytes);

// Checks the payload's length and checksum against the header, and joins the two; the same pass finds out
// whether the payload is `finite`.
Result<Frame> decode_frame(const FrameHeader& header, SharedBytes payload);

inline std::size_t Frame::wire_bytes() const noexcept {
  return kFrameHeaderBytes + header.notes.bytes().size() + payload.size();
}

}  // namespace gossamer
