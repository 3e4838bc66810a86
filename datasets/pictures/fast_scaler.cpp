// Rows are blended first, since their samples lie side by side, and then the pixels of each new row.
#include "datasets/pictures/fast_scaler.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "datasets/pictures/fast_scaler.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {
namespace hn = hwy::HWY_NAMESPACE;

// Returns 6 times the filter of Mitchell and Netravali, Reconstruction filters in computer graphics, 1988.
double cubic_filter(double x, double b) {
  const double c = (1 - b) / 2;
  if (x < 1) return ((12 - 9 * b - 6 * c) * x + 12 * b + 6 * c - 18) * x * x + 6 - 2 * b;
  return x < 2 ? (((-b - 6 * c) * x + 6 * b + 30 * c) * x - 12 * b - 48 * c) * x + 8 * b + 24 * c : 0;
}

// Along one axis, new pixel i is the sum of `count` weighted old ones, from first[i] on.
struct FilterTaps {
  std::size_t count;
  std::vector<std::size_t> first{};
  std::vector<float> weights{};
};

// Returns the taps that scale the span [start, start + length) of `from` old pixels to `to` new ones.
FilterTaps filter_taps(int from, double start, double length, int to, ScaleFilter filter) {
  const bool is_linear = filter == ScaleFilter::bilinear;
  const double step = length / to, stretch = std::max(step, 1.0), radius = (is_linear ? 1 : 2) * stretch;
  const double blur = filter == ScaleFilter::mitchell && to <= length ? 1.0 / 3 : 0;
  const int reach = static_cast<int>(std::ceil(2 * radius)), count = std::min(reach, from);
  FilterTaps taps{static_cast<std::size_t>(count)};
  std::vector<double> weights(taps.count);
  for (int i = 0; i < to; ++i) {
    const double centre = (i + 0.5) * step - 0.5 + start;
    const int begin = static_cast<int>(std::ceil(centre - radius)),
              first = std::clamp(begin, 0, from - count);
    std::ranges::fill(weights, 0);
    for (int at = begin; at < begin + reach; ++at) {  // beyond an edge its pixel is repeated
      const double x = std::abs(at - centre) / stretch;
      weights[static_cast<std::size_t>(std::clamp(at, 0, from - 1) - first)] +=
          is_linear ? std::max(1 - x, 0.0) : cubic_filter(x, blur);
    }
    const double sum = std::accumulate(weights.begin(), weights.end(), 0.0);
    for (const double weight : weights) taps.weights.push_back(static_cast<float>(weight / sum));
    taps.first.push_back(static_cast<std::size_t>(first));
  }
  return taps;
}

// Vector lanes per pixel. Lanes beyond its channels take the next samples; their results are overwritten.
constexpr std::size_t kPixelLanes = 4;
using PixelLanes = float __attribute__((vector_size(kPixelLanes * sizeof(float))));
// Rows blended together: they share each weight, and their sums are independent for the CPU's pipeline.
constexpr std::size_t kRowsAtOnce = 8;
using FloatRows = std::vector<float>;  // kRowsAtOnce rows, concatenated

// Resamples rows horizontally. Pointers and counts are copied, or each store would force their reload.
void resample_horizontally(const FloatRows& wide, const FilterTaps& taps, std::size_t channels,
                           FloatRows& narrow) {
  const std::size_t count = taps.count, from_step = wide.size() / kRowsAtOnce,
                    to_step = narrow.size() / kRowsAtOnce;
  const float *const from = wide.data(), *weight = taps.weights.data();
  float* to = narrow.data();
  for (const std::size_t first : taps.first) {
    std::array<PixelLanes, kRowsAtOnce> sums{};
    for (std::size_t tap = 0; tap < count; ++tap, ++weight) {
      for (std::size_t row = 0; row < kRowsAtOnce; ++row) {
        PixelLanes pixel;
        std::memcpy(&pixel, from + row * from_step + (first + tap) * channels, sizeof pixel);
        sums[row] += *weight * pixel;
      }
    }
    for (std::size_t row = 0; row < kRowsAtOnce; ++row) {
      const PixelLanes sum = sums[row];
      std::memcpy(to + row * to_step, &sum, sizeof sum);
    }
    to += channels;
  }
}

// Blends rows into row `y`, from sample `i` on while kVectors vectors are left. Returns the next sample. It
// uses no fused multiply-add, since not all CPUs have one.
template <class Sample, std::size_t kVectors, class Floats>
std::size_t resample_vertically(Floats floats, const Raster& raster, const FilterTaps& taps, std::size_t y,
                                std::size_t i, float* blended) {
  const std::size_t length = raster.row_bytes() / sizeof(Sample), lanes = hn::Lanes(floats),
                    count = taps.count;
  const Sample* const rows = reinterpret_cast<const Sample*>(raster.bytes.data()) + taps.first[y] * length;
  const float* const weights = &taps.weights[y * count];
  for (; i + kVectors * lanes <= length; i += kVectors * lanes) {
    std::array<hn::Vec<Floats>, kVectors> sums;
    for (auto& sum : sums) sum = hn::Zero(floats);
    for (std::size_t tap = 0; tap < count; ++tap) {
      for (std::size_t v = 0; v < kVectors; ++v) {
        const auto samples = hn::LoadU(hn::Rebind<Sample, Floats>(), rows + tap * length + i + v * lanes);
        const auto values = hn::ConvertTo(floats, hn::PromoteTo(hn::Rebind<std::int32_t, Floats>(), samples));
        sums[v] = hn::Add(sums[v], hn::Mul(values, hn::Set(floats, weights[tap])));
      }
    }
    for (std::size_t v = 0; v < kVectors; ++v) hn::StoreU(sums[v], floats, blended + i + v * lanes);
  }
  return i;
}

template <class Sample>
void store_rounded_row(const float* __restrict sums, std::size_t y, Raster& scaled) {
  const std::size_t length = scaled.row_bytes() / sizeof(Sample);
  const auto white = static_cast<int>(scaled.white());
  std::uint8_t* const row = &scaled.bytes[y * scaled.row_bytes()];
  for (std::size_t i = 0; i < length; ++i) {
    const auto sample =
        static_cast<Sample>(std::min(std::max((static_cast<int>(2 * sums[i]) + 1) >> 1, 0), white));
    std::memcpy(row + i * sizeof sample, &sample, sizeof sample);
  }
}

template <class Sample>
void scale_samples(const Raster& raster, Raster& scaled, ScaleFilter filter) {
  const PixelBox box =
      raster.box.width > 0 ? raster.box : PixelBox{0, 0, 1.0 * raster.width, 1.0 * raster.height};
  const FilterTaps across = filter_taps(raster.width, box.left, box.width, scaled.width, filter),
                   down = filter_taps(raster.height, box.top, box.height, scaled.height, filter);
  const std::size_t wide_step = raster.row_bytes() / sizeof(Sample) + kPixelLanes;
  const std::size_t narrow_step = scaled.row_bytes() / sizeof(Sample) + kPixelLanes;
  FloatRows wide(kRowsAtOnce * wide_step), narrow(kRowsAtOnce * narrow_step);
  for (std::size_t top = 0; top < down.first.size(); top += kRowsAtOnce) {
    const std::size_t rows = std::min(kRowsAtOnce, down.first.size() - top);
    for (std::size_t row = 0; row < rows; ++row) {
      float* const blended = &wide[row * wide_step];
      std::size_t i =
          resample_vertically<Sample, 4>(hn::ScalableTag<float>(), raster, down, top + row, 0, blended);
      i = resample_vertically<Sample, 1>(hn::CappedTag<float, 4>(), raster, down, top + row, i, blended);
      resample_vertically<Sample, 1>(hn::CappedTag<float, 1>(), raster, down, top + row, i, blended);
    }
    resample_horizontally(wide, across, static_cast<std::size_t>(raster.channels), narrow);
    for (std::size_t row = 0; row < rows; ++row)
      store_rounded_row<Sample>(&narrow[row * narrow_step], top + row, scaled);
  }
}

void scale_raster(const Raster& raster, Raster& scaled, ScaleFilter filter) {
  (raster.is_deep ? scale_samples<std::uint16_t> : scale_samples<std::uint8_t>)(raster, scaled, filter);
}

}  // namespace
}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(scale_raster);

void scale_fast(const Raster& raster, Raster& scaled, ScaleFilter filter) {
  HWY_DYNAMIC_DISPATCH(scale_raster)(raster, scaled, filter);
}

}  // namespace gossamer
#endif
