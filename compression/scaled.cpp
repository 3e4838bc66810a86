// A power of two per tensor brings its largest magnitude just below 2^15, so that the narrow range of fp16
// neither cuts large gradients nor loses small ones. The payload is the exponent (a signed byte), and then
// the other method's.
#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <memory>
#include <utility>

#include "compression/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

constexpr int kMostExponent = 112;  // 2^16 times its power is still a float

GOSSAMER_MULTIVERSION float largest_magnitude_among(std::span<const float> values) {
  std::uint32_t largest = 0;
  for (const float x : values) largest = std::max(largest, std::bit_cast<std::uint32_t>(x) & 0x7FFFFFFFU);
  return std::bit_cast<float>(largest);
}

GOSSAMER_MULTIVERSION void copy_times(std::span<const float> values, float factor, float* to) {
  for (const float x : values) *to++ = x * factor;
}

class Scaled final : public Method {
 public:
  explicit Scaled(std::unique_ptr<Method> inner) : inner_(std::move(inner)) {}

  CompressorTraits traits() const noexcept override { return inner_->traits(); }
  bool by_tensor() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t floats) const noexcept override {
    return 1 + inner_->most_bytes(floats);
  }
  std::size_t scratch_bytes(std::size_t floats) const noexcept override {
    return (floats + 1) * sizeof(float);
  }

  std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                    EncodeContext context, std::span<std::byte> payload) const override {
    const std::size_t n = values.size();
    const float largest = largest_magnitude_among(values);
    if (!std::isfinite(largest)) return std::nullopt;
    const int exponent =
        largest > 0 ? std::clamp(std::ilogb(largest) - 14, -kMostExponent, kMostExponent) : 0;
    void* behind = payload.data() + most_bytes(n);
    std::size_t room = scratch_bytes(n);
    auto* const scaled = static_cast<float*>(std::align(alignof(float), n * sizeof(float), behind, room));
    copy_times(values, std::ldexp(1.0F, -exponent), scaled);
    payload[0] = static_cast<std::byte>(exponent);
    return inner_->encode({scaled, n}, state, context, payload.subspan(1, inner_->most_bytes(n)))
        .transform([](std::size_t length) { return 1 + length; });
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return !payload.empty() && std::abs(exponent_of(payload)) <= kMostExponent &&
           inner_->is_valid(payload.subspan(1), floats);
  }
  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    inner_->add(payload.subspan(1), std::ldexp(weight, exponent_of(payload)), sum);
  }

 private:
  static int exponent_of(std::span<const std::byte> payload) noexcept {
    return std::to_integer<std::int8_t>(payload[0]);
  }

  std::unique_ptr<Method> inner_;
};

}  // namespace

std::unique_ptr<Method> make_scaled_fp16(const Options& options) {
  return std::make_unique<Scaled>(make_fp16(options));
}

}  // namespace gossamer
