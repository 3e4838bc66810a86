// pixels_to_floats(). A compiler's own vectors widen the bytes in two steps, and take twice as long.
#include "client/datasets/example_sets.h"

#undef HWY_TARGET_INCLUDE
#define HWY_TARGET_INCLUDE "client/datasets/pictures/pixel_kernels.cpp"
#include <hwy/foreach_target.h>
#include <hwy/highway.h>

HWY_BEFORE_NAMESPACE();
namespace gossamer::HWY_NAMESPACE {
namespace {
namespace hn = hwy::HWY_NAMESPACE;

void convert_pixels(const std::uint8_t* in, float* out, std::size_t n) {
  // The bits of a division by 255, which is slower. The product with kHigh is exact, so fusing it changes
  // nothing.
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

}  // namespace
}  // namespace gossamer::HWY_NAMESPACE
HWY_AFTER_NAMESPACE();

#if HWY_ONCE
namespace gossamer {

HWY_EXPORT(convert_pixels);

void pixels_to_floats(std::span<const std::uint8_t> pixels, float* floats) {
  HWY_DYNAMIC_DISPATCH(convert_pixels)(pixels.data(), floats, pixels.size());
}

}  // namespace gossamer
#endif
