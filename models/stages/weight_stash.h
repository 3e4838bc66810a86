#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>

#include "core/buffers.h"

namespace gossamer {

// Copies of a stage's parameters for the micro-batches in flight. A copy is freed with its last user.
class WeightStash {
 public:
  std::shared_ptr<FloatBuffer> copy(std::uint64_t version, std::span<const float> parameters) {
    std::shared_ptr<FloatBuffer> weights = latest_.lock();
    if (weights && version == version_) return weights;
    weights = std::make_shared<FloatBuffer>(parameters.begin(), parameters.end());
    latest_ = weights;
    version_ = version;
    return weights;
  }

 private:
  std::weak_ptr<FloatBuffer> latest_;
  std::uint64_t version_ = 0;
};

// Swaps stashed weights (null: none) into the parameters' memory for its lifetime. Autograd keeps no copies
// of weights, but reads that memory again in the backward pass.
class StashedPass {
 public:
  StashedPass(std::span<float> values, FloatBuffer* weights) : values_(values), weights_(weights) { swap(); }
  ~StashedPass() { swap(); }
  StashedPass(const StashedPass&) = delete;
  StashedPass& operator=(const StashedPass&) = delete;

 private:
  void swap() {
    if (weights_ != nullptr) std::ranges::swap_ranges(*weights_, values_);
  }

  std::span<float> values_;
  FloatBuffer* weights_;
};

}  // namespace gossamer
