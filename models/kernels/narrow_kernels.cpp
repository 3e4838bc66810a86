#include "models/kernels/narrow_kernels.h"

#include <algorithm>

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/narrow_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {
namespace hn = hwy::HWY_NAMESPACE;

using Floats = hn::ScalableTag<float>;

// Computes kOutputs outputs, two rows at a time (an odd last row twice). Ten sums fit into 16 registers.
template <std::size_t kOutputs>
void compute_output_columns(NarrowShape shape, const float* x, const float* weight, const float* bias,
                            float* y) {
  const Floats d;
  const std::size_t whole = shape.inputs - shape.inputs % hn::Lanes(d);
  for (std::size_t upper = 0; upper < shape.rows; upper += 2) {
    const std::size_t lower = std::min(upper + 1, shape.rows - 1);
    hn::Vec<Floats> upper_sums[kOutputs], lower_sums[kOutputs];
#pragma GCC unroll 5
    for (std::size_t j = 0; j < kOutputs; ++j) upper_sums[j] = lower_sums[j] = hn::Zero(d);
    for (std::size_t i = 0; i < whole; i += hn::Lanes(d)) {
      const auto a = hn::LoadU(d, x + upper * shape.inputs + i),
                 b = hn::LoadU(d, x + lower * shape.inputs + i);
#pragma GCC unroll 5
      for (std::size_t j = 0; j < kOutputs; ++j) {
        const auto w = hn::LoadU(d, weight + j * shape.inputs + i);
        upper_sums[j] = hn::MulAdd(a, w, upper_sums[j]);
        lower_sums[j] = hn::MulAdd(b, w, lower_sums[j]);
      }
    }
#pragma GCC unroll 5
    for (std::size_t j = 0; j < kOutputs; ++j) {
      y[upper * shape.outputs + j] = bias[j] + hn::GetLane(hn::SumOfLanes(d, upper_sums[j]));
      y[lower * shape.outputs + j] = bias[j] + hn::GetLane(hn::SumOfLanes(d, lower_sums[j]));
    }
  }
  for (std::size_t i = whole; i < shape.inputs; ++i) {
    for (std::size_t row = 0; row < shape.rows; ++row) {
      for (std::size_t j = 0; j < kOutputs; ++j)
        y[row * shape.outputs + j] += x[row * shape.inputs + i] * weight[j * shape.inputs + i];
    }
  }
}

void compute_narrow_layer(NarrowShape shape, const float* x, const float* weight, const float* bias,
                          float* y) {
  constexpr decltype(&compute_output_columns<1>) kKernels[]{
      compute_output_columns<1>, compute_output_columns<2>, compute_output_columns<3>,
      compute_output_columns<4>, compute_output_columns<5>};
  for (std::size_t j = 0; j < shape.outputs; j += std::size(kKernels))
    kKernels[std::min(shape.outputs - j, std::size(kKernels)) - 1](shape, x, weight + j * shape.inputs,
                                                                   bias + j, y + j);
}

// Returns true only for AVX2: with AVX-512 OpenBLAS has kernels for small matrices, which copy nothing.
bool beats_blas() { return HWY_TARGET == HWY_AVX2; }

}  // namespace
}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(compute_narrow_layer);
HWY_EXPORT(beats_blas);

bool is_narrow(const NarrowShape& shape) {
  return shape.outputs <= 10 && shape.inputs >= 256 && HWY_DYNAMIC_DISPATCH(beats_blas)();
}

void narrow_forward(const NarrowShape& shape, const float* x, const float* weight, const float* bias,
                    float* y) {
  HWY_DYNAMIC_DISPATCH(compute_narrow_layer)(shape, x, weight, bias, y);
}

}  // namespace gossamer
#endif
