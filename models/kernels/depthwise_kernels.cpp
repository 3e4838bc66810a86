#include "models/kernels/depthwise_kernels.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/depthwise_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {
namespace hn = hwy::HWY_NAMESPACE;

using Floats = hn::CappedTag<float, kDepthwiseChannels>;
constexpr std::size_t kTaps = 9;

// The input pixel under one tap. Coordinates before the image wrap around to large numbers.
struct Pixel {
  std::size_t row, column;

  bool is_in(const DepthwiseShape& shape) const { return row < shape.height && column < shape.width; }
  std::size_t offset(const DepthwiseShape& shape) const {
    return (row * shape.width + column) * shape.channels;
  }
};

HWY_INLINE Pixel pixel_under_tap(const DepthwiseShape& shape, std::size_t row, std::size_t column,
                                 std::size_t tap) {
  return {row * shape.stride + tap / 3 - 1, column * shape.stride + tap % 3 - 1};
}

// The forward and backward kernels each process one output row of one image.
void forward_row(DepthwiseShape shape, std::size_t row, const float* x, const float* weight, float* y) {
  const Floats d;
  const std::size_t columns = shape.columns();
  for (std::size_t channel = 0; channel < shape.channels; channel += hn::Lanes(d)) {
    hn::Vec<Floats> taps[kTaps];
    for (std::size_t tap = 0; tap < kTaps; ++tap)
      taps[tap] = hn::LoadU(d, weight + tap * shape.channels + channel);
    for (std::size_t column = 0; column < columns; ++column) {
      auto sum = hn::Zero(d);
#pragma GCC unroll 9
      for (std::size_t tap = 0; tap < kTaps; ++tap) {
        if (const Pixel pixel = pixel_under_tap(shape, row, column, tap); pixel.is_in(shape))
          sum = hn::MulAdd(taps[tap], hn::LoadU(d, x + pixel.offset(shape) + channel), sum);
      }
      hn::StoreU(sum, d, y + column * shape.channels + channel);
    }
  }
}

void backward_row(DepthwiseShape shape, std::size_t row, const float* x, const float* weight,
                  const float* grad_y, float* grad_x, float* grad_weight) {
  const Floats d;
  const std::size_t columns = shape.columns();
  for (std::size_t channel = 0; channel < shape.channels; channel += hn::Lanes(d)) {
    hn::Vec<Floats> taps[kTaps], sums[kTaps];
    for (std::size_t tap = 0; tap < kTaps; ++tap) {
      taps[tap] = hn::LoadU(d, weight + tap * shape.channels + channel);
      sums[tap] = hn::Zero(d);
    }
    for (std::size_t column = 0; column < columns; ++column) {
      const auto gradient = hn::LoadU(d, grad_y + column * shape.channels + channel);
#pragma GCC unroll 9
      for (std::size_t tap = 0; tap < kTaps; ++tap) {
        const Pixel pixel = pixel_under_tap(shape, row, column, tap);
        if (!pixel.is_in(shape)) continue;
        const std::size_t at = pixel.offset(shape) + channel;
        sums[tap] = hn::MulAdd(gradient, hn::LoadU(d, x + at), sums[tap]);
        hn::StoreU(hn::MulAdd(gradient, taps[tap], hn::LoadU(d, grad_x + at)), d, grad_x + at);
      }
    }
    for (std::size_t tap = 0; tap < kTaps; ++tap) {
      float* const sum = grad_weight + tap * shape.channels + channel;
      hn::StoreU(hn::Add(hn::LoadU(d, sum), sums[tap]), d, sum);
    }
  }
}

}  // namespace
}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(forward_row);
HWY_EXPORT(backward_row);

void depthwise_forward(const DepthwiseShape& shape, const float* x, const float* weight, float* y) {
  const std::size_t image = shape.height * shape.width * shape.channels;
  for (std::size_t at = 0; at < shape.examples * image; at += image) {
    for (std::size_t row = 0; row < shape.rows(); ++row, y += shape.columns() * shape.channels)
      HWY_DYNAMIC_DISPATCH(forward_row)(shape, row, x + at, weight, y);
  }
}

void depthwise_backward(const DepthwiseShape& shape, const float* x, const float* weight, const float* grad_y,
                        float* grad_x, float* grad_weight) {
  const std::size_t image = shape.height * shape.width * shape.channels;
  for (std::size_t at = 0; at < shape.examples * image; at += image) {
    for (std::size_t row = 0; row < shape.rows(); ++row, grad_y += shape.columns() * shape.channels)
      HWY_DYNAMIC_DISPATCH(backward_row)(shape, row, x + at, weight, grad_y, grad_x + at, grad_weight);
  }
}

}  // namespace gossamer
#endif
