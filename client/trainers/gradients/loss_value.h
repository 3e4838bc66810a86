#pragma once

#include <ATen/core/Tensor.h>

namespace gossamer {

// A loss, or a weighted sum of losses. What a GPU has computed stays there until read().
class LossValue {
 public:
  LossValue(double value = 0) noexcept : on_host_(value) {}
  // `loss` has one element.
  explicit LossValue(const at::Tensor& loss);

  LossValue operator*(double factor) const;
  LossValue& operator+=(const LossValue& other);
  // Waits for the GPU.
  double read() const;

 private:
  // The value is on_host_ + factor_ * on_gpu_.
  double on_host_ = 0, factor_ = 1;
  at::Tensor on_gpu_;
};

}  // namespace gossamer
