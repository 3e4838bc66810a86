#pragma once

#include <cstdint>
#include <cstring>
#include <span>
#include <type_traits>
#include <variant>
#include <vector>

#include "comms/frame.h"
#include "comms/shard_codec.h"
#include "core/update.h"
#include "pipeline/plan.h"

// The messages of a pipeline-parallel run (docs/internals/wire_format.md). A frame's `client` is the sender's
// node.
namespace gossamer {

// A stage's two vectors: its weights, and its state (optimizer state and residual, if kept across rounds).
enum class StageVector : std::uint8_t { values, state };
// The most floats of one CopyStageVector.
inline constexpr std::size_t kChunkFloats = std::size_t{1} << 20U;

struct SetUpStage {
  BlockRange blocks{};
  template <class Archive>
  void serialize(Archive& archive) {
    archive(blocks.first, blocks.end);
  }
};

struct CopyStageVector {
  bool to_stage = false;  // if true, a Subject::floats message precedes this one
  StageVector vector{};
  std::uint64_t offset = 0, size = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(to_stage, vector, offset, size);
  }
};

// The command to train one round. With a parameter server, the weights precede it.
struct TrainStage {
  std::int64_t steps = 0;  // local steps; 0: as configured
  Round rate_round = 0;    // the round that selects the learning rate
  template <class Archive>
  void serialize(Archive& archive) {
    archive(steps, rate_round);
  }
};

// A stage's answer to SetUpStage, and to a CopyStageVector with `to_stage`.
struct StageReady {
  std::uint64_t state_floats = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(state_floats);
  }
};

// One step on a stage's time line, in seconds since its round began.
struct WorkSpan {
  std::int32_t kind;  // StageStep::Kind
  std::int32_t micro_batch;
  Seconds begin, end;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(kind, micro_batch, begin, end);
  }
};

// A stage's answer to TrainStage: its traffic, times and loss in that round.
struct StageReport {
  static constexpr std::size_t kMostSpans = 512;

  struct Totals {
    std::uint64_t bytes_up = 0, bytes_down = 0;  // sent to other stages
    Seconds busy = 0, end = 0;
    double peak_rss_mb = 0;
  };
  Totals totals{};
  std::vector<WorkSpan> spans{};      // the round's first kMostSpans steps
  double weight = 0, train_loss = 0;  // as in UpdateInfo; only the last stage knows the loss
  std::int64_t samples = 0;

  bool is_valid() const;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(totals.bytes_up, totals.bytes_down, totals.busy, totals.end, totals.peak_rss_mb, spans, weight,
            train_loss, samples);
  }
};

using StageControl = std::variant<SetUpStage, CopyStageVector, TrainStage, StageReady, StageReport>;

enum class Subject : std::uint8_t {
  // Control messages, in the order of StageControl:
  set_up,
  copy,
  train,
  ready,
  report,
  // Tensors:
  weights,     // weights from a parameter server
  update,      // the weights' compressed change, to that server
  tokens,      // token ids to the first stage, for a prediction
  features,    // a prediction's float input, to the first stage and from stage to stage
  floats,      // for CopyStageVector in either direction, or the last stage's prediction
  batches,     // the sizes of the round's batches; `weight`: the pipeline's examples
  labels,      // for micro-batch `index`
  activation,  // for micro-batch `index`
  gradient,    // the gradient of that activation
  segment,     // hop `index` of a ring all-reduce; `weight`: the total weight of the partial sum
  // Between the leader and a shard other than 0:
  orders,
  section,  // ShardSection number `index`; `samples`: its kind
  notice,   // the shard has all pieces of the update of pipeline `index`; `samples`: their bytes
};
inline constexpr std::size_t kSubjects = static_cast<std::size_t>(Subject::notice) + 1;

struct StageMessage {
  Subject subject{};
  Node from = 0;
  Round round = 0;
  StageControl control{};
  // These fields describe a tensor; see Subject for their meanings.
  std::int64_t index = 0;
  std::int64_t samples = 0;  // the number of examples in a prediction
  double weight = 0;
  Compressed content{};
  // The times of sending and arrival in a simulation. They are not part of the frame.
  Seconds sent = 0, arrives = 0;

  bool is_control() const noexcept { return subject <= Subject::report; }
  // Returns the bytes for traffic statistics: the header plus the tensor, block range, or totals and spans.
  std::size_t traffic_bytes() const;
};
StageMessage control_message(StageControl control, Round round = 0);
StageMessage shard_section_message(ShardSection section);
// Decodes the ShardSection in a message. Throws RunError if it is invalid.
ShardSection section_from_message(const PipelinePlan& plan, const StageMessage& message);

inline bool is_stage_frame(FrameType type) { return type == FrameType::stage || type == FrameType::pipeline; }
Frame encode_stage_message(std::uint64_t run_id, const StageMessage& message);
// Decodes a frame, but leaves it to the receiver to validate the values in a control message.
Result<StageMessage> decode_stage_message(Frame frame);
// Returns whether node `to` accepts the message's subject from its sender.
bool is_expected_by_node(const PipelinePlan& plan, const StageMessage& message, Node to);

// Returns an uncompressed copy of the values' bytes.
template <class T>
Compressed pack(std::span<const T> values) {
  static_assert(std::is_trivially_copyable_v<T>);
  const auto bytes = std::as_bytes(values);
  return {values.size(), SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))};
}
// Copies the payload into `values`. Returns false, and copies nothing, if their sizes differ.
template <class T>
bool unpack(const Compressed& content, std::span<T> values) {
  if (content.payload.size() != values.size_bytes()) return false;
  if (!values.empty()) std::memcpy(values.data(), content.payload.bytes.data(), values.size_bytes());
  return true;
}
template <class T>
bool unpack_resizing(const Compressed& content, std::vector<T>& values) {
  values.resize(content.payload.size() / sizeof(T));
  return unpack(content, std::span(values));
}

// Throws RunError for an invalid message, since the run cannot go on without the sender.
[[noreturn]] void reject_message(const PipelinePlan& plan, const StageMessage& message,
                                 const std::string& reason);

}  // namespace gossamer
