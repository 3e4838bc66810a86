#include "models/kernels/norm_kernels.h"

#include <algorithm>
#include <vector>

#include "models/kernels/row_products.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "models/kernels/norm_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

#include "models/kernels/row_products-inl.h"

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {

// Floats per partial sum; they stay in the L1 cache, and the partial sums are added in double precision.
inline constexpr std::size_t kFloatsAtOnce = 4096;

HWY_INLINE std::size_t rows_at_once(std::size_t channels) {
  return std::max<std::size_t>(kFloatsAtOnce / channels, 8);
}

void compute_moments(const float* x, std::size_t rows, std::span<float> mean, std::span<float> variance) {
  const RowFloats d;
  const std::size_t channels = mean.size(), most = rows_at_once(channels);
  std::vector<double> means(channels, 0.0), squares(channels, 0.0);
  float part_mean[kPanelColumns / 2], part_squares[kPanelColumns / 2];
  for (std::size_t first = 0; first < rows; first += most) {
    const std::size_t count = std::min(most, rows - first);
    const auto n = static_cast<double>(count), before = static_cast<double>(first);
    for (std::size_t channel = 0; channel < channels; channel += hn::Lanes(d)) {
      const float* const from = x + first * channels + channel;
      auto sum = hn::Zero(d), square = hn::Zero(d);
      for (std::size_t row = 0; row < count; ++row) sum = hn::Add(sum, hn::LoadU(d, from + row * channels));
      const auto middle = hn::Mul(sum, hn::Set(d, 1.0F / static_cast<float>(count)));
      for (std::size_t row = 0; row < count; ++row) {
        const auto distance = hn::Sub(hn::LoadU(d, from + row * channels), middle);
        square = hn::MulAdd(distance, distance, square);
      }
      hn::StoreU(middle, d, part_mean);
      hn::StoreU(square, d, part_squares);
      for (std::size_t i = 0; i < hn::Lanes(d); ++i) {
        const double distance = static_cast<double>(part_mean[i]) - means[channel + i];
        means[channel + i] += distance * n / (before + n);
        squares[channel + i] +=
            static_cast<double>(part_squares[i]) + distance * distance * before * n / (before + n);
      }
    }
  }
  for (std::size_t i = 0; i < channels; ++i) {
    mean[i] = static_cast<float>(means[i]);
    variance[i] = static_cast<float>(squares[i] / static_cast<double>(rows));
  }
}

void scale_rows_of_channels(const NormOutput& norm, const float* x, const float* addend, float* y) {
  const RowFloats d;
  const std::size_t channels = norm.scale.size();
  const auto zero = hn::Zero(d);
  for (std::size_t row = 0; row < norm.rows; ++row) {
    for (std::size_t channel = 0; channel < channels; channel += hn::Lanes(d)) {
      const std::size_t at = row * channels + channel;
      auto value = hn::MulAdd(hn::LoadU(d, x + at), hn::LoadU(d, norm.scale.data() + channel),
                              hn::LoadU(d, norm.shift.data() + channel));
      if (addend != nullptr) value = hn::Add(value, hn::LoadU(d, addend + at));
      if (norm.relu) value = hn::IfThenZeroElse(hn::Lt(value, zero), value);
      hn::StoreU(value, d, y + at);
    }
  }
}

HWY_INLINE RowVector load_gradient(const NormGradient& gradient, std::size_t at) {
  const RowFloats d;
  const auto grad_y = hn::LoadU(d, gradient.of_y + at);
  if (gradient.y == nullptr) return grad_y;
  return hn::IfThenZeroElse(hn::Le(hn::LoadU(d, gradient.y + at), hn::Zero(d)), grad_y);
}

void gradient_sums(const NormGradient& gradient, std::span<float> sum, std::span<float> product,
                   float* behind_relu) {
  const RowFloats d;
  const std::size_t channels = sum.size(), most = rows_at_once(channels);
  std::vector<double> sums(channels, 0.0), products(channels, 0.0);
  float part_sum[kPanelColumns / 2], part_product[kPanelColumns / 2];
  for (std::size_t first = 0; first < gradient.rows; first += most) {
    const std::size_t last = std::min(first + most, gradient.rows);
    for (std::size_t channel = 0; channel < channels; channel += hn::Lanes(d)) {
      const auto mean = hn::LoadU(d, gradient.mean.data() + channel);
      auto all = hn::Zero(d), weighted = hn::Zero(d);
      for (std::size_t at = first * channels + channel; at < last * channels; at += channels) {
        const auto value = load_gradient(gradient, at);
        all = hn::Add(all, value);
        weighted = hn::MulAdd(value, hn::Sub(hn::LoadU(d, gradient.x + at), mean), weighted);
        if (behind_relu != nullptr) hn::StoreU(value, d, behind_relu + at);
      }
      hn::StoreU(all, d, part_sum);
      hn::StoreU(weighted, d, part_product);
      for (std::size_t i = 0; i < hn::Lanes(d); ++i) {
        sums[channel + i] += static_cast<double>(part_sum[i]);
        products[channel + i] += static_cast<double>(part_product[i]);
      }
    }
  }
  for (std::size_t i = 0; i < channels; ++i) {
    sum[i] = static_cast<float>(sums[i]);
    product[i] = static_cast<float>(products[i]);
  }
}

void input_gradient(const NormGradient& gradient, const ChannelFactors& factors, float* grad_x) {
  const RowFloats d;
  const std::size_t channels = gradient.mean.size();
  for (std::size_t row = 0; row < gradient.rows; ++row) {
    for (std::size_t channel = 0; channel < channels; channel += hn::Lanes(d)) {
      const std::size_t at = row * channels + channel;
      const auto of_channel = [&](std::span<const float> values) {
        return hn::LoadU(d, values.data() + channel);
      };
      const auto distance = hn::Sub(hn::LoadU(d, gradient.x + at), of_channel(gradient.mean));
      const auto rest = hn::MulAdd(distance, of_channel(factors.of_distance), of_channel(factors.constant));
      hn::StoreU(hn::MulAdd(load_gradient(gradient, at), of_channel(factors.of_gradient), rest), d,
                 grad_x + at);
    }
  }
}

}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(compute_moments);
HWY_EXPORT(scale_rows_of_channels);
HWY_EXPORT(gradient_sums);
HWY_EXPORT(input_gradient);

void channel_moments(const float* x, std::size_t rows, std::span<float> mean, std::span<float> variance) {
  HWY_DYNAMIC_DISPATCH(compute_moments)(x, rows, mean, variance);
}
void scale_channels(const NormOutput& norm, const float* x, const float* addend, float* y) {
  HWY_DYNAMIC_DISPATCH(scale_rows_of_channels)(norm, x, addend, y);
}
void sum_gradients(const NormGradient& gradient, std::span<float> sum, std::span<float> product,
                   float* behind_relu) {
  HWY_DYNAMIC_DISPATCH(gradient_sums)(gradient, sum, product, behind_relu);
}
void norm_input_gradient(const NormGradient& gradient, const ChannelFactors& factors, float* grad_x) {
  HWY_DYNAMIC_DISPATCH(input_gradient)(gradient, factors, grad_x);
}

}  // namespace gossamer
#endif
