#pragma once

#include <memory>
#include <span>
#include <vector>

#include "compression/compressor.h"

// The residual of a compressor that a resumed run has replaced.
namespace gossamer {

// Swaps the residuals in the `state` of compression.up, which has these `pieces`, with their places in
// `values`, a vector of the layout. The other values stay.
void swap_residuals(const Options& options, const ParameterLayout& layout, std::span<const StatePiece> pieces,
                    std::span<float> state, std::span<float> values);

// Throws the ConfigError for a stored state of another length than compression.up has for the model.
[[noreturn]] void refuse_foreign_residual(const Options& options);

// A client of a server keeps that residual until its next update.
class ReplacedResidual {
 public:
  // `options` outlive it.
  ReplacedResidual(const Options& options, const ParameterLayout& layout);

  // Returns the residual in a state of these options' compressor, as long as the model; empty without one.
  FloatBuffer extract(FloatBuffer state) const;
  // Hands such a residual to these options' compressor, and returns that one's first state. What has no place
  // there is added to the update.
  FloatBuffer apply(FloatBuffer residual, std::span<float> update) const;

 private:
  void swap(std::span<float> state, std::span<float> values) const;

  const Options& options_;
  ShardPlan plan_;
  std::vector<std::unique_ptr<Compressor>> compressors_;
  std::size_t state_floats_ = 0;
};

}  // namespace gossamer
