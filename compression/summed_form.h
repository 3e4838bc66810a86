// Compression under secure aggregation. If all clients use the same random draws, the payloads of a linear
// method add up to the payload of the updates' sum.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>

#include "core/layout.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// Packs an update into the floats that go into a secure sum: the tensors that are sent, compressed by
// compression.up. Immutable.
class SummedForm {
 public:
  virtual ~SummedForm() = default;

  // Returns the layout of packed vectors.
  virtual const ParameterLayout& layout() const noexcept = 0;
  // Returns the size of the client's residual and momentum, like Compressor::state_floats().
  virtual std::size_t state_floats() const = 0;

  // Compresses an update. `round` seeds the random draws, and must be the same for all clients of a sum and
  // for unpack(). Throws RunError like Compressor::compress().
  virtual FloatBuffer pack(FloatBuffer update, std::span<float> state, Round round) const = 0;
  // Turns the mean of packed vectors into an update of the model, with zeros at tensors that are not sent.
  virtual FloatBuffer unpack(FloatBuffer mean, Round round) const = 0;
};

// Returns why compression.up fails under secure aggregation and which methods work; nothing if it works.
std::optional<std::string> why_not_summable(const Options& options);

// Returns the form for compression.up. Throws ConfigError with the reason from why_not_summable(). With
// compression.up = none, pack() and unpack() copy nothing.
std::unique_ptr<SummedForm> make_summed_form(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
