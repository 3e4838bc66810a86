#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/datasets/dataset.h"
#include "comms/frame.h"
#include "pipeline/cut_codec.h"

// The frames between a device and its edge (docs/internals/wire_format.md). The device asks, and the edge
// answers each frame with one of the same client, round and sequence.
namespace gossamer {

struct CutContent {
  SharedFloats values;
  std::vector<std::int64_t> labels;
};

// Values and labels to frames and back. Not thread-safe.
class CutWire {
 public:
  enum class Side : std::uint8_t { device, edge };
  // split.compression, split.gradient_compression, or no compression.
  enum class Coding : std::uint8_t { activations, gradients, plain };

  CutWire(const Options& options, ExampleShape shape, Side side);

  // Sets the header's `elements`. Throws RunError if a value is not finite.
  Frame pack(FrameHeader header, Coding coding, std::span<const float> values,
             std::span<const std::int64_t> labels = {});
  // `malformed` unless the frame has `floats` finite values per example, and valid labels if it is
  // `labelled`.
  Result<CutContent> unpack(const Frame& frame, Coding coding, std::size_t floats, bool labelled = false);

 private:
  CutCodec& codec(Coding coding);

  ExampleShape shape_;
  Side side_;
  std::uint64_t seed_;
  CutCodec activations_, gradients_, plain_;
};

bool crosses_cut(FrameType type) noexcept;
bool is_answer_to(const FrameHeader& answer, const FrameHeader& question) noexcept;

// An answer without examples. Without a reason it says that nobody waits for this work any more.
Frame edge_refusal(const FrameHeader& question, const std::string& reason = {});
// Not set unless the frame is such an answer.
std::optional<std::string> reason_of_refusal(const Frame& answer);

// The first line of an exception's text, since libtorch adds a backtrace.
std::string first_line_of(const std::exception& error);

}  // namespace gossamer
