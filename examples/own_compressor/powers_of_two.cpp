// Each value is sent as a byte: its sign, and the exponent of a power of two close to it.
#include "powers_of_two.h"

#include <algorithm>
#include <cmath>

namespace {

using gossamer::Options;

class PowersOfTwo final : public gossamer::Method {
 public:
  // A value whose mantissa, in [0.5, 1), is at least `round_up` is rounded up to the next power of two.
  explicit PowersOfTwo(float round_up) : round_up_(round_up) {}

  gossamer::CompressorTraits traits() const noexcept override { return {}; }
  std::size_t most_bytes(std::size_t floats) const noexcept override { return floats; }

  std::optional<std::size_t> encode(std::span<const float> values, std::span<float>, gossamer::EncodeContext,
                                    std::span<std::byte> payload) const override {
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (!std::isfinite(values[i])) return std::nullopt;
      payload[i] = code_of(values[i]);
    }
    return values.size();
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return payload.size() == floats && !std::ranges::contains(payload, kSign);
  }

  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    for (std::size_t i = 0; i < sum.size(); ++i) {
      const int code = std::to_integer<int>(payload[i] & ~kSign);
      if (code == 0) continue;
      const float magnitude = std::ldexp(1.0F, code - kBias);
      sum[i] += weight * ((payload[i] & kSign) == kSign ? -magnitude : magnitude);
    }
  }

 private:
  static constexpr std::byte kSign{0x80};
  static constexpr int kBias = 64;

  // Returns a value's byte. Its low seven bits are 0 for zero, or 1 to 127 for 2^-63 to 2^63.
  std::byte code_of(float value) const {
    int exponent = 0;
    const float mantissa = std::frexp(std::abs(value), &exponent);
    if (mantissa < round_up_) --exponent;
    const int code = value == 0 ? 0 : std::clamp(exponent + kBias, 0, 127);
    return static_cast<std::byte>(code) | (value < 0 && code > 0 ? kSign : std::byte{0});
  }

  const float round_up_;
};

std::unique_ptr<gossamer::Method> make(const Options& options, std::span<const std::int64_t>) {
  const bool nearest = options.text("compression.powers_of_two.rounding") == "nearest";
  return std::make_unique<PowersOfTwo>(nearest ? 0.75F : 1.0F);
}

}  // namespace

gossamer::CompressorEntry powers_of_two() {
  return {{"powers_of_two",
           "signs and powers of two, a byte each",
           "",
           {gossamer::text_option("compression.powers_of_two.rounding", "nearest",
                                  "to the nearest power of two, or down to the next")
                .one_of({"nearest", "down"})}},
          make};
}
