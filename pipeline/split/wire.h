#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "comms/frame.h"
#include "datasets/dataset.h"
#include "pipeline/cut_codec.h"

// The frames between a device and its edge (docs/internals/wire_format.md). The device asks, and the edge
// answers each frame with one of the same client, round and sequence.
namespace gossamer {

struct DecodedCutFrame {
  SharedFloats values;
  std::vector<std::int64_t> labels;
};

// Encodes and decodes the frames that cross the cut. Not thread-safe.
class CutFrameCodec {
 public:
  enum class Side : std::uint8_t { device, edge };
  // Chooses split.compression, split.gradient_compression, or no compression.
  enum class Coding : std::uint8_t { activations, gradients, plain };

  CutFrameCodec(const Options& options, ExampleShape shape, Side side);

  // Encodes a frame, and sets the header's `elements`. Throws RunError if a value is not finite.
  Frame pack(FrameHeader header, Coding coding, std::span<const float> values,
             std::span<const std::int64_t> labels = {});
  // Decodes a frame. Fails as `malformed` without `floats` finite values per example, or with invalid labels.
  Result<DecodedCutFrame> unpack(const Frame& frame, Coding coding, std::size_t floats,
                                 bool labelled = false);

 private:
  CutCodec& codec(Coding coding);

  ExampleShape shape_;
  Side side_;
  std::uint64_t seed_;
  CutCodec activations_, gradients_, plain_;
};

bool crosses_cut(FrameType type) noexcept;
bool is_answer_to(const FrameHeader& answer, const FrameHeader& question) noexcept;

// Returns a refusal: an answer without examples. An empty reason means that the work is cancelled.
Frame edge_refusal(const FrameHeader& question, const std::string& reason = {});
// Returns the reason in an edge_refusal(), and nothing for any other frame.
std::optional<std::string> reason_of_refusal(const Frame& answer);

// Returns the first line of an exception's text, since libtorch adds a backtrace.
std::string first_line_of(const std::exception& error);

}  // namespace gossamer
