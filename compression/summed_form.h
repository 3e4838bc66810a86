// Compression under a secure sum. If all clients use the same draws, the payloads of a linear method add up
// to the payload of the updates' sum.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "core/layout.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// The floats of an update that go into a secure sum: those that travel, compressed by compression.up.
// Immutable.
class SummedForm {
 public:
  virtual ~SummedForm() = default;

  // The layout of packed vectors.
  virtual const ParameterLayout& layout() const noexcept = 0;
  // The client's residual and momentum, as Compressor::state_floats().
  virtual std::size_t state_floats() const = 0;

  // `round` keys the draws, and must be the same for all clients of a sum and for unpack(). Throws RunError
  // as Compressor::compress().
  virtual FloatBuffer pack(FloatBuffer update, std::span<float> state, Round round) const = 0;
  // The mean of packed vectors as an update of the model, with zeros at tensors that do not travel.
  virtual FloatBuffer unpack(FloatBuffer mean, Round round) const = 0;
};

// Why compression.up does not work under a secure sum, in a line that names the methods that do.
std::optional<std::string> why_not_summable(const Options& options);

// Throws ConfigError with that line. With compression.up = none, pack() and unpack() copy nothing.
std::unique_ptr<SummedForm> make_summed_form(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
