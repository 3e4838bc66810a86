#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "comms/frame.h"
#include "core/result.h"
#include "core/update.h"
#include "core/work_terms.h"

namespace gossamer {

// What the two sides say to each other, as frames. Encoding shares the payload's storage and copies nothing;
// decoding trusts nothing: a frame of another type, a length that does not fit or a value out of range is
// `malformed`. All functions are pure and safe from any thread.

// What is said over frames, in which order: the next number where an older program would not understand. The
// layout of frames (kWireVersion) stays, so that such a one can be told.
inline constexpr std::uint32_t kProtocolVersion = 14;

// What a client says first. Two sides that differ in the first two would train different models.
struct Hello {
  std::uint64_t config_digest = 0;       // Options::digest()
  std::uint64_t layout_fingerprint = 0;  // ParameterLayout::fingerprint()
  double examples = 0;                   // how many examples the client holds; finite, at least 0
  std::uint32_t version = kProtocolVersion;
  std::int64_t shards = 1;  // that it takes the server to have; in the header
  Round held = 0;           // whose update it still has; in the header; 0: of no round
  // The device, as far as the process may use it; in the header. 0, also for `examples`: not told.
  double processors = 0;
  std::uint64_t memory_bytes = 0;

  bool operator==(const Hello&) const = default;
};
inline constexpr std::size_t kHelloBytes = 28;

// `attempt` tells a hello that is said again from one of a client that starts anew: it has a number of its
// process, from first_attempt() on.
Frame encode_hello(std::uint64_t run_id, ClientId client, const Hello& hello, std::uint64_t attempt = 0);
Result<Hello> decode_hello(const Frame& frame);
std::uint64_t first_attempt();
bool are_of_one_process(std::uint64_t attempt, std::uint64_t other) noexcept;

// A model for `client` to train in `round` on these terms; as a whole, or as a difference to the vector with
// the mark `base` (compression/model_codec.h). Hashes the payload once; for the next client, readdress() the
// frame, which costs nothing. What `content` holds is checked by the compressor that decompresses it.
Frame encode_model(std::uint64_t run_id, Round round, ClientId client, std::uint64_t base,
                   const Compressed& content, const WorkTerms& terms = {});
Frame readdress(Frame model, ClientId client);
// A model's terms are a note; nothing if the method is not less than `choices`.
void set_terms(FrameHeader& model, const WorkTerms& terms);
std::optional<WorkTerms> terms_of(const FrameHeader& model, std::size_t choices);
// 0: of a whole model.
inline std::uint64_t base_of(const FrameHeader& model) noexcept { return model.sequence; }
Result<Compressed> decode_model(const Frame& frame);

Frame encode_update(std::uint64_t run_id, const CompressedUpdate& update);
Result<CompressedUpdate> decode_update(Frame frame);

// refuse, rejected, finish and leave carry their reason, welcome a folder, address an address (frame.h).
// Longer texts are cut at kMaxTextBytes when encoded and refused when decoded. Each byte that is not part of
// a printable UTF-8 character is decoded as
// '?', so that a text can be shown on a terminal.
inline constexpr std::size_t kMaxTextBytes = 4096;
Frame encode_text(FrameType type, std::uint64_t run_id, ClientId client, std::string_view text,
                  FailureCode code = {});
Result<std::string> decode_text(const Frame& frame);
inline FailureCode code_in(const Frame& text) { return static_cast<FailureCode>(text.header.samples); }
// A finish, whose text is the reason.
Frame encode_finish(std::uint64_t run_id, ClientId client, std::string_view reason, bool success);
inline bool is_failure(const Frame& finish) noexcept { return finish.header.sequence == 1; }
// A rejected, whose text is the reason.
Frame encode_rejection(std::uint64_t run_id, ClientId client, Round round, std::string_view reason, bool out);
inline bool is_out(const Frame& rejection) noexcept { return rejection.header.sequence == 1; }

// The `sequence` of a welcome from an aggregator that its own parent has not welcomed yet. Another follows.
inline constexpr std::uint64_t kPreliminaryWelcome = 1;
// The answer to a server's show: the states of this process's clients are in the checkpoint of `version`.
Frame encode_saved(std::uint64_t run_id, ClientId client, Round version);
// A show frame of this round saves nothing: its answer only tells that the process runs.
inline constexpr Round kProbeRound = 0;
inline bool is_saved(const FrameHeader& header) noexcept {
  return header.type == FrameType::ready && header.sequence == 1;
}

// Of a frame that is not of the type that its receiver asked for.
Fault unexpected(FrameType type);

// What a frame is after its way over a wire, for a participant in the coordinator's own process: with all
// checks of its header and payload, but without the header's bytes. The payload's storage is shared.
Result<Frame> pass_through(Frame frame);

// heartbeat, cancel, ready, grant, show, lost, linked, repeat, clock: a header says it all.
Frame encode_signal(FrameType type, std::uint64_t run_id, ClientId client, Round round = 0,
                    std::uint64_t sequence = 0);

}  // namespace gossamer
