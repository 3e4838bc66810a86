#pragma once

#include <cstdint>
#include <cstring>
#include <span>
#include <type_traits>
#include <vector>

#include "comms/frame.h"
#include "core/update.h"
#include "pipeline/plan.h"

// The frames of FrameType::stage (docs/internals/wire_format.md). `client` is the sender's node.
namespace gossamer {

enum class Subject : std::uint8_t {
  // Leader to stage:
  set_up,   // payload: the first block and the end of its stage
  put,      // payload: floats of the vector `index`, from float `count` on
  get,      // `elements` floats of the vector `index`, from float `count` on
  train,    // `count` steps, at the rate of round `index`; payload: its weights, if there is a server
  predict,  // to the first stage, and on from there; payload: `count` examples, tokens if `index` is 1
  // Stage to leader:
  ready,   // answers set_up and put; `elements`: the floats of its state
  floats,  // answers get, and predict at the last stage
  update,  // payload: the compressed change of its weights, for a server
  report,  // its round is over; payload: a StageReport
  // Between stages:
  batches,     // payload: the sizes of the round's batches; `weight`: the pipeline's examples
  labels,      // for micro-batch `index`
  activation,  // for micro-batch `index`
  gradient,    // for that activation
  segment,     // hop `index` of a mean over the ring; `weight`: that of the sum so far
};
inline constexpr std::size_t kSubjects = static_cast<std::size_t>(Subject::segment) + 1;

// The vectors of put and get. The state is the optimizer's and the residual, if they outlast a round.
enum class StageVector : std::uint8_t { values, state };
// The most floats of one put or get.
inline constexpr std::size_t kChunkFloats = std::size_t{1} << 20U;

struct StageMessage {
  Subject subject{};
  Node from = 0;
  Round round = 0;
  std::int64_t index = 0;
  std::int64_t count = 0;
  double weight = 0;
  double loss = 0;
  Compressed content{};
  // In virtual time; these two do not travel.
  Seconds sent = 0, arrives = 0;

  std::size_t wire_bytes() const noexcept { return kFrameHeaderBytes + content.payload.size(); }
};

Frame encode_stage_message(std::uint64_t run_id, const StageMessage& message);
Result<StageMessage> decode_stage_message(Frame frame);
// Returns whether `to` takes this subject from this sender.
bool is_expected(const PipelinePlan& plan, const StageMessage& message, Node to);

// A copy of these values as they lie in memory.
template <class T>
Compressed pack(std::span<const T> values) {
  static_assert(std::is_trivially_copyable_v<T>);
  const auto bytes = std::as_bytes(values);
  return {values.size(), SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))};
}
// Returns false, and copies nothing, unless the payload has exactly these values.
template <class T>
bool unpack(const Compressed& content, std::span<T> values) {
  if (content.payload.size() != values.size_bytes()) return false;
  if (!values.empty()) std::memcpy(values.data(), content.payload.bytes.data(), values.size_bytes());
  return true;
}
template <class T>
bool unpack_all(const Compressed& content, std::vector<T>& values) {
  values.resize(content.payload.size() / sizeof(T));
  return unpack(content, std::span(values));
}

// One step on a stage's time line, in seconds since its round began.
struct WorkSpan {
  std::int32_t kind;  // StageStep::Kind
  std::int32_t micro_batch;
  Seconds begin, end;
};

struct StageReport {
  static constexpr std::size_t kMostSpans = 512;

  struct Totals {
    std::uint64_t bytes_up = 0, bytes_down = 0;  // sent to other stages
    Seconds busy = 0, end = 0;
    double peak_rss_mb = 0;
  };
  Totals totals{};
  std::vector<WorkSpan> spans{};  // the first ones of the round
};
Compressed encode_stage_report(const StageReport& report);
Result<StageReport> decode_stage_report(const Compressed& content);

// Throws RunError: the run cannot go on without any of its stages.
[[noreturn]] void reject(const PipelinePlan& plan, const StageMessage& message, const std::string& reason);

}  // namespace gossamer
