// Converts pixels to floats. Auto-vectorized code widens the bytes in two steps, and takes twice as long.
#include <algorithm>
#include <array>

#include "datasets/example_sets.h"
#include "datasets/pictures/formats/raster.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "datasets/pictures/pixel_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {
namespace hn = hwy::HWY_NAMESPACE;

void bytes_to_unit_floats(const std::uint8_t* in, float* out, std::size_t n) {
  // x * kHigh + x * kLow equals x / 255 bit for bit, and is faster. x * kHigh is exact, so fusing is safe.
  constexpr float kHigh = 257.0F / 65536;
  constexpr auto kLow = static_cast<float>(1.0 / 255 - kHigh);
  const hn::ScalableTag<float> floats;
  const hn::Rebind<std::int32_t, decltype(floats)> integers;
  const hn::Rebind<std::uint8_t, decltype(floats)> bytes;
  const std::size_t whole = n - n % hn::Lanes(floats);
#pragma GCC unroll 4
  for (std::size_t i = 0; i < whole; i += hn::Lanes(floats)) {
    const auto pixels = hn::ConvertTo(floats, hn::PromoteTo(integers, hn::LoadU(bytes, in + i)));
    hn::StoreU(hn::MulAdd(pixels, hn::Set(floats, kHigh), hn::Mul(pixels, hn::Set(floats, kLow))), floats,
               out + i);
  }
  for (std::size_t i = whole; i < n; ++i) out[i] = static_cast<float>(in[i]) / 255;
}

void rgb_to_float_planes(const std::uint8_t* in, float* out, std::size_t plane) {
  constexpr std::size_t kBlock = 1024;
  std::array<std::array<std::uint8_t, kBlock>, 3> colours{};
  for (std::size_t first = 0; first < plane; first += kBlock, in += 3 * kBlock) {
    const std::size_t count = std::min(kBlock, plane - first);
    for (std::size_t i = 0; i < count; ++i) {
      for (std::size_t c = 0; c < 3; ++c) colours[c][i] = in[3 * i + c];
    }
    for (std::size_t c = 0; c < 3; ++c)
      bytes_to_unit_floats(colours[c].data(), out + c * plane + first, count);
  }
}

}  // namespace
}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(bytes_to_unit_floats);
HWY_EXPORT(rgb_to_float_planes);

void pixels_to_floats(std::span<const std::uint8_t> pixels, float* floats) {
  HWY_DYNAMIC_DISPATCH(bytes_to_unit_floats)(pixels.data(), floats, pixels.size());
}

void write_float_planes(const Raster& raster, int channels, float* floats) {
  const std::size_t plane = raster.pixels(), own = static_cast<std::size_t>(raster.channels);
  if (raster.is_deep) {
    for (std::size_t c = 0; c < own; ++c) {
      for (std::size_t i = 0; i < plane; ++i)
        floats[c * plane + i] =
            static_cast<float>(raster.at(i * own + c)) / static_cast<float>(raster.white());
    }
  } else if (own == 3) {
    HWY_DYNAMIC_DISPATCH(rgb_to_float_planes)(raster.bytes.data(), floats, plane);
  } else {
    pixels_to_floats(std::span(raster.bytes).first(plane), floats);
  }
  for (std::size_t c = own; c < static_cast<std::size_t>(channels); ++c)
    std::copy_n(floats, plane, floats + c * plane);
}

}  // namespace gossamer
#endif
