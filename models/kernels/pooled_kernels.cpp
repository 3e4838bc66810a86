#include "models/kernels/pooled_kernels.h"

#include <algorithm>
#include <span>
#include <vector>

#include "core/buffers.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/pooled_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {
namespace hn = hwy::HWY_NAMESPACE;

constexpr std::size_t kSide = kPooledKernel, kMostLanes = 16;
using Floats = hn::CappedTag<float, kMostLanes>;
using FewFloats = hn::CappedTag<float, kMostLanes / 2>;
using Vector = hn::Vec<Floats>;

// Four sums per window and a row of the kernel have to fit into the registers.
#if HWY_TARGET <= HWY_AVX3 || HWY_ARCH_ARM_A64
constexpr std::size_t kWindowsAtOnce = 4;
#else
constexpr std::size_t kWindowsAtOnce = 2;
#endif

// Returns the offset of each pool window's upper left pixel in the padded image.
std::vector<std::size_t> window_corners(const PooledShape& shape) {
  std::vector<std::size_t> corners;
  corners.reserve(shape.windows());
  for (std::size_t row = 0; row < shape.rows(); ++row) {
    for (std::size_t column = 0; column < shape.columns(); ++column)
      corners.push_back(2 * (row * shape.padded_width() + column));
  }
  return corners;
}

// Forward: the lanes of a vector are output channels.

// Packs the filters per vector of output channels: the bias, then the weights as [inputs, 5, 5, lanes].
FloatBuffer pack_filters_by_lane(const PooledShape& shape, const float* weight, const float* bias) {
  const std::size_t lanes = hn::Lanes(Floats()), taps = shape.inputs * kSide * kSide;
  FloatBuffer filters(hwy::RoundUpTo(shape.outputs, lanes) * (taps + 1), 0.0F);
  for (std::size_t first = 0; first < shape.outputs; first += lanes) {
    const std::size_t count = std::min(lanes, shape.outputs - first);
    float* to = filters.data() + first * (taps + 1);
    std::copy_n(bias + first, count, to);
    for (std::size_t tap = 0; tap < taps; ++tap) {
      to += lanes;
      for (std::size_t lane = 0; lane < count; ++lane) to[lane] = weight[(first + lane) * taps + tap];
    }
  }
  return filters;
}

// Applies max-pool and ReLU to one window. As in ATen, the first of equal values wins, and so does NaN.
HWY_INLINE void pool_window(const Vector (&sums)[4], float* values, std::int32_t* winners) {
  const Floats d;
  const hn::RebindToSigned<Floats> whole;
  Vector best = sums[0];
  auto winner = hn::Zero(whole);
  for (std::int32_t place = 1; place < 4; ++place) {
    const auto wins = hn::Or(hn::Gt(sums[place], best), hn::IsNaN(sums[place]));
    best = hn::IfThenElse(wins, sums[place], best);
    winner = hn::IfThenElse(hn::RebindMask(whole, wins), hn::Set(whole, place), winner);
  }
  const auto stopped = hn::Le(best, hn::Zero(d));
  hn::StoreU(hn::IfThenZeroElse(stopped, best), d, values);
  hn::StoreU(hn::IfThenElse(hn::RebindMask(whole, stopped), hn::Set(whole, kNoWinner), winner), whole,
             winners);
}

// Convolves and pools kWindows windows for one vector of output channels. `y` is [kWindows, lanes].
template <std::size_t kWindows>
HWY_NOINLINE void convolve_windows(const PooledShape& shape, const float* image, const std::size_t* corners,
                                   const float* filter, PooledOutput y) {
  const Floats d;
  const std::size_t lanes = hn::Lanes(d), width = shape.padded_width();
  Vector sums[kWindows][4];
  for (auto& window : sums) {
    for (Vector& sum : window) sum = hn::Load(d, filter);
  }
  filter += lanes;
  for (std::size_t input = 0; input < shape.inputs; ++input, image += shape.padded_height() * width) {
#pragma GCC unroll 1
    for (std::size_t row = 0; row < kSide; ++row, filter += kSide * lanes) {
#pragma GCC unroll 8
      for (std::size_t half = 0; half < 2 * kWindows; ++half) {
        const float* const pixels = image + corners[half / 2] + (row + half % 2) * width;
        Vector* const pair = &sums[half / 2][half % 2 * 2];
#pragma GCC unroll 5
        for (std::size_t column = 0; column < kSide; ++column) {
          const Vector tap = hn::Load(d, filter + column * lanes);
          pair[0] = hn::MulAdd(hn::Set(d, pixels[column]), tap, pair[0]);
          pair[1] = hn::MulAdd(hn::Set(d, pixels[column + 1]), tap, pair[1]);
        }
      }
    }
  }
#pragma GCC unroll 4
  for (std::size_t i = 0; i < kWindows; ++i)
    pool_window(sums[i], y.values + i * lanes, y.winners + i * lanes);
}

// Transposes from [windows, lanes] to [channels, windows].
template <class T>
void lanes_to_planes(const T* from, std::size_t windows, std::size_t channels, T* HWY_RESTRICT to) {
  const std::size_t lanes = hn::Lanes(Floats());
  for (std::size_t channel = 0; channel < channels; ++channel) {
    for (std::size_t i = 0; i < windows; ++i) to[channel * windows + i] = from[i * lanes + channel];
  }
}

void pad_planes(const PooledShape& shape, const float* image, float* padded) {
  for (std::size_t input = 0; input < shape.inputs; ++input) {
    for (std::size_t row = 0; row < shape.height; ++row, image += shape.width) {
      const std::size_t padded_row = input * shape.padded_height() + row + shape.padding;
      std::copy_n(image, shape.width, padded + padded_row * shape.padded_width() + shape.padding);
    }
  }
}

void forward_pass(const PooledShape& shape, const float* x, const float* weight, const float* bias,
                  PooledOutput y) {
  const std::size_t lanes = hn::Lanes(Floats()), windows = shape.windows();
  const FloatBuffer filters = pack_filters_by_lane(shape, weight, bias);
  const std::vector<std::size_t> corners = window_corners(shape);
  FloatBuffer padded(shape.inputs * shape.padded_height() * shape.padded_width(), 0.0F),
      values(windows * lanes);
  std::vector<std::int32_t, BufferAllocator<std::int32_t>> winners(windows * lanes);
  const auto from_window = [&](std::size_t i) {
    return PooledOutput{&values[i * lanes], &winners[i * lanes]};
  };
  for (std::size_t example = 0; example < shape.examples; ++example) {
    const float* image = x + example * shape.image_floats();
    if (shape.padding > 0) {
      pad_planes(shape, image, padded.data());
      image = padded.data();
    }
    for (std::size_t first = 0; first < shape.outputs; first += lanes) {
      const float* const filter = filters.data() + first * (shape.inputs * kSide * kSide + 1);
      std::size_t i = 0;
      for (; i + kWindowsAtOnce <= windows; i += kWindowsAtOnce)
        convolve_windows<kWindowsAtOnce>(shape, image, &corners[i], filter, from_window(i));
      for (; i < windows; ++i) convolve_windows<1>(shape, image, &corners[i], filter, from_window(i));
      const std::size_t at = (example * shape.outputs + first) * windows;
      const std::size_t channels = std::min(lanes, shape.outputs - first);
      lanes_to_planes(values.data(), windows, channels, y.values + at);
      if (y.winners != nullptr) lanes_to_planes(winners.data(), windows, channels, y.winners + at);
    }
  }
}

// Backward: images and filters have their channels last, so the 5x5 patch under an output is five dense rows.
// Both gradients are sums of scaled patches, one term per winner.

struct ScaledPatch {
  std::uint32_t patch;  // offset of the patch's first float
  float factor;
};

template <class Float>
struct StridedRows {
  Float* values;
  std::size_t step;
};

template <class Tag, std::size_t kVectors>
HWY_INLINE void add_patch_strip(std::span<const ScaledPatch> terms, StridedRows<const float> from,
                                StridedRows<float> to) {
  const Tag d;
  const std::size_t lanes = hn::Lanes(d);
  hn::Vec<Tag> sums[kSide * kVectors];
  for (auto& sum : sums) sum = hn::Zero(d);
  for (const ScaledPatch& term : terms) {
    const auto factor = hn::Set(d, term.factor);
#pragma GCC unroll 10
    for (std::size_t i = 0; i < kSide * kVectors; ++i) {
      const float* const at = from.values + term.patch + i / kVectors * from.step + i % kVectors * lanes;
      sums[i] = hn::MulAdd(factor, hn::LoadU(d, at), sums[i]);
    }
  }
#pragma GCC unroll 10
  for (std::size_t i = 0; i < kSide * kVectors; ++i) {
    float* const at = to.values + i / kVectors * to.step + i % kVectors * lanes;
    hn::StoreU(hn::Add(hn::LoadU(d, at), sums[i]), d, at);
  }
}

// Adds the terms to one patch with rows of `length` floats. Touches floats behind each row, up to the end of
// a vector.
HWY_INLINE void add_scaled_patches(std::span<const ScaledPatch> terms, std::size_t length,
                                   StridedRows<const float> from, StridedRows<float> to) {
  if (terms.empty()) return;
  if (length <= hn::Lanes(FewFloats())) return add_patch_strip<FewFloats, 1>(terms, from, to);
  const std::size_t lanes = hn::Lanes(Floats());
  std::size_t at = 0;
  for (; at + lanes < length; at += 2 * lanes)
    add_patch_strip<Floats, 2>(terms, {from.values + at, from.step}, {to.values + at, to.step});
  if (at < length)
    add_patch_strip<Floats, 1>(terms, {from.values + at, from.step}, {to.values + at, to.step});
}

// One padded image and all filters with their channels last, zero at first.
struct ChannelsLastBuffers {
  explicit ChannelsLastBuffers(const PooledShape& of)
      : shape(of),
        length(kSide * of.inputs),
        image_step(of.padded_width() * of.inputs),
        filter_step(hwy::RoundUpTo(length, kMostLanes)),
        corners(window_corners(of)),
        places{0, of.inputs, image_step, image_step + of.inputs, 0},
        image(of.padded_height() * image_step + kMostLanes, 0.0F),
        filters(of.outputs * kSide * filter_step, 0.0F) {
    for (std::size_t& corner : corners) corner *= of.inputs;
  }

  std::uint32_t image_patch(std::size_t window, std::size_t place) const {
    return static_cast<std::uint32_t>(corners[window] + places[place]);
  }
  std::uint32_t filter_patch(std::size_t output) const {
    return static_cast<std::uint32_t>(output * kSide * filter_step);
  }

  // for_each_pixel() and for_each_weight() call visit(index in libtorch's order, float&).
  template <class Visit>
  void for_each_pixel(const Visit& visit) {
    for (std::size_t input = 0, index = 0; input < shape.inputs; ++input) {
      for (std::size_t row = 0; row < shape.height; ++row, index += shape.width) {
        float* const first =
            &image[(row + shape.padding) * image_step + shape.padding * shape.inputs + input];
        for (std::size_t column = 0; column < shape.width; ++column)
          visit(index + column, first[column * shape.inputs]);
      }
    }
  }
  template <class Visit>
  void for_each_weight(const Visit& visit) {
    for (std::size_t output = 0, index = 0; output < shape.outputs; ++output) {
      for (std::size_t input = 0; input < shape.inputs; ++input) {
        for (std::size_t row = 0; row < kSide; ++row, index += kSide) {
          float* const first = &filters[filter_patch(output) + row * filter_step + input];
          for (std::size_t column = 0; column < kSide; ++column)
            visit(index + column, first[column * shape.inputs]);
        }
      }
    }
  }

  PooledShape shape;
  std::size_t length, image_step, filter_step;
  std::vector<std::size_t> corners;
  std::size_t places[kNoWinner + 1];
  FloatBuffer image, filters;
};

float sum_of_winner_gradients(PooledGradient grad_y, std::size_t count) {
  const Floats d;
  const hn::RebindToSigned<Floats> whole;
  Vector sums = hn::Zero(d);
  std::size_t i = 0;
  for (; i + hn::Lanes(d) <= count; i += hn::Lanes(d)) {
    const auto stopped = hn::Eq(hn::LoadU(whole, grad_y.winners + i), hn::Set(whole, kNoWinner));
    sums = hn::Add(sums, hn::IfThenZeroElse(hn::RebindMask(d, stopped), hn::LoadU(d, grad_y.values + i)));
  }
  float sum = hn::GetLane(hn::SumOfLanes(d, sums));
  for (; i < count; ++i) sum += grad_y.winners[i] == kNoWinner ? 0 : grad_y.values[i];
  return sum;
}

void weight_gradient_pass(const PooledShape& shape, const float* x, PooledGradient grad_y, float* grad_weight,
                          float* grad_bias) {
  ChannelsLastBuffers last(shape);
  const std::size_t windows = shape.windows();
  std::vector<ScaledPatch> terms(windows);
  std::fill_n(grad_bias, shape.outputs, 0.0F);
  for (std::size_t example = 0; example < shape.examples; ++example, x += shape.image_floats()) {
    last.for_each_pixel([x](std::size_t index, float& pixel) { pixel = x[index]; });
    for (std::size_t output = 0; output < shape.outputs; ++output) {
      // Collects the winners' terms without a branch, which the CPU could not predict.
      std::size_t count = 0;
      for (std::size_t i = 0; i < windows; ++i) {
        const std::int32_t winner = grad_y.winners[i];
        terms[count] = {last.image_patch(i, static_cast<std::size_t>(winner)), grad_y.values[i]};
        count += static_cast<std::size_t>(winner != kNoWinner);
      }
      add_scaled_patches({terms.data(), count}, last.length, {last.image.data(), last.image_step},
                         {&last.filters[last.filter_patch(output)], last.filter_step});
      grad_bias[output] += sum_of_winner_gradients(grad_y, windows);
      grad_y = {grad_y.values + windows, grad_y.winners + windows};
    }
  }
  last.for_each_weight([grad_weight](std::size_t index, float sum) { grad_weight[index] = sum; });
}

void input_gradient_pass(const PooledShape& shape, const float* weight, PooledGradient grad_y,
                         float* grad_x) {
  // A window has one list of terms per winning position. The last, for kNoWinner, is never read.
  constexpr std::size_t kPlaces = kNoWinner, kLists = kPlaces + 1;
  ChannelsLastBuffers last(shape);
  last.for_each_weight([weight](std::size_t index, float& tap) { tap = weight[index]; });
  const std::size_t windows = shape.windows(), room = shape.outputs + 1;  // + 1 avoids cache conflicts
  std::vector<ScaledPatch, BufferAllocator<ScaledPatch>> terms(windows * kLists * room);
  std::vector<std::uint32_t> counts(windows * kLists);
  for (std::size_t example = 0; example < shape.examples; ++example, grad_x += shape.image_floats()) {
    std::ranges::fill(counts, 0U);
    std::ranges::fill(last.image, 0.0F);
    for (std::size_t output = 0; output < shape.outputs; ++output) {
      for (std::size_t i = 0; i < windows; ++i) {
        const std::size_t list = i * kLists + static_cast<std::size_t>(grad_y.winners[i]);
        terms[list * room + counts[list]++] = {last.filter_patch(output), grad_y.values[i]};
      }
      grad_y = {grad_y.values + windows, grad_y.winners + windows};
    }
    for (std::size_t i = 0; i < windows; ++i) {
      for (std::size_t place = 0; place < kPlaces; ++place) {
        const std::size_t list = i * kLists + place;
        add_scaled_patches({&terms[list * room], counts[list]}, last.length,
                           {last.filters.data(), last.filter_step},
                           {&last.image[last.image_patch(i, place)], last.image_step});
      }
    }
    last.for_each_pixel([grad_x](std::size_t index, float sum) { grad_x[index] = sum; });
  }
}

}  // namespace
}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(forward_pass);
HWY_EXPORT(weight_gradient_pass);
HWY_EXPORT(input_gradient_pass);

void pooled_forward(const PooledShape& shape, const float* x, const float* weight, const float* bias,
                    PooledOutput y) {
  HWY_DYNAMIC_DISPATCH(forward_pass)(shape, x, weight, bias, y);
}
void pooled_weight_gradient(const PooledShape& shape, const float* x, PooledGradient grad_y,
                            float* grad_weight, float* grad_bias) {
  HWY_DYNAMIC_DISPATCH(weight_gradient_pass)(shape, x, grad_y, grad_weight, grad_bias);
}
void pooled_input_gradient(const PooledShape& shape, const float* weight, PooledGradient grad_y,
                           float* grad_x) {
  HWY_DYNAMIC_DISPATCH(input_gradient_pass)(shape, weight, grad_y, grad_x);
}

}  // namespace gossamer
#endif
