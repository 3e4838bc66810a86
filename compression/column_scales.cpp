// The payload has four bits per column, the power of four by which it was divided, and then the other
// method's.
#include "compression/column_scales.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "core/simd.h"

namespace gossamer {
namespace {

constexpr int kMostPower = 15;
constexpr float kLeastImbalance = 32;  // below it, the small columns' noise is at most about their own size
constexpr std::size_t kSampledRows = 16, kLeastScaledFloats = 256, kPanelColumns = 1024;

// Writes the sum of each column's magnitudes, in every `stride`th row.
GOSSAMER_MULTIVERSION void sum_columns(std::span<const float> values, std::size_t stride,
                                       std::span<float> sums) {
  std::ranges::fill(sums, 0.0F);
  for (std::size_t row = 0; row < values.size(); row += stride * sums.size()) {
    for (std::size_t j = 0; j < sums.size(); ++j) sums[j] += std::abs(values[row + j]);
  }
}

GOSSAMER_MULTIVERSION void multiply_row(const float* from, std::span<const float> factors, float* to) {
  constexpr float kMost = std::numeric_limits<float>::max();
  for (std::size_t j = 0; j < factors.size(); ++j) {
    const float product = from[j] * factors[j];
    to[j] = product > kMost ? kMost : product < -kMost ? -kMost : product;
  }
}

class ColumnScales final : public Method {
 public:
  ColumnScales(std::unique_ptr<Method> inner, MatrixShape matrix)
      : inner_(std::move(inner)), matrix_(matrix) {}

  CompressorTraits traits() const noexcept override { return {.unbiased = inner_->traits().unbiased}; }
  bool by_tensor() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t floats) const noexcept override {
    return power_bytes() + inner_->most_bytes(floats);
  }
  std::size_t scratch_bytes(std::size_t floats) const noexcept override {
    return inner_->scratch_bytes(floats) + (matrix_.floats() + 1) * sizeof(float);
  }

  std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                    EncodeContext context, std::span<std::byte> payload) const override {
    const auto powers = payload.first(power_bytes());
    const auto own = payload.subspan(powers.size(), inner_->room_bytes(values.size()));
    void* behind = own.data() + own.size();
    std::size_t room = (matrix_.floats() + 1) * sizeof(float);
    auto* const scratch = static_cast<float*>(std::align(alignof(float), room - sizeof(float), behind, room));
    // A few rows tell whether all must be read.
    const std::size_t stride = std::max<std::size_t>(matrix_.rows / kSampledRows, 1);
    if (!powers.empty() && choose_powers(values, stride, scratch, powers) &&
        (stride == 1 || choose_powers(values, 1, scratch, powers))) {
      multiply(values.data(), powers, -1, scratch);
      values = {scratch, values.size()};
    }
    return inner_->encode(values, state, context, own).transform([&](std::size_t length) {
      return powers.size() + length;
    });
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return payload.size() >= power_bytes() && inner_->is_valid(payload.subspan(power_bytes()), floats);
  }
  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    const auto powers = payload.first(power_bytes());
    const bool is_scaled = std::ranges::any_of(powers, [](std::byte two) { return two != std::byte{0}; });
    if (is_scaled) multiply(sum.data(), powers, -1, sum.data());  // exact, and needs no memory
    inner_->add(payload.subspan(powers.size()), weight, sum);
    if (is_scaled) multiply(sum.data(), powers, 1, sum.data());
  }

 private:
  std::size_t power_bytes() const noexcept { return (matrix_.columns + 1) / 2; }

  // Brings each column down to the lower quartile of those that are not zero. Returns whether it scales any.
  bool choose_powers(std::span<const float> values, std::size_t stride, float* scratch,
                     std::span<std::byte> powers) const {
    std::ranges::fill(powers, std::byte{0});
    const std::span<float> sums(scratch, matrix_.columns);
    sum_columns(values, stride, sums);
    if (!std::ranges::all_of(sums, [](float sum) { return std::isfinite(sum); })) return false;
    const std::span<float> ranked(sums.data() + sums.size(),
                                  std::ranges::remove_copy(sums, sums.data() + sums.size(), 0.0F).out);
    if (ranked.empty()) return false;
    const auto [least, largest] = std::ranges::minmax(ranked);
    if (largest < kLeastImbalance * least) return false;
    std::ranges::nth_element(ranked, ranked.begin() + std::ssize(ranked) / 4);
    const float quartile = ranked[ranked.size() / 4];
    if (largest < kLeastImbalance * quartile) return false;
    for (std::size_t j = 0; j < sums.size(); ++j) {
      const int power = sums[j] > quartile ? std::min(std::ilogb(sums[j] / quartile) / 2, kMostPower) : 0;
      powers[j / 2] |= static_cast<std::byte>(power << (j % 2 * 4));
    }
    return true;
  }

  // Multiplies each column by its power of four, or divides it if `direction` is -1.
  void multiply(const float* from, std::span<const std::byte> powers, int direction,
                float* to) const noexcept {
    float panel[kPanelColumns];
    for (std::size_t first = 0; first < matrix_.columns; first += kPanelColumns) {
      const std::span<float> factors(panel, std::min(kPanelColumns, matrix_.columns - first));
      for (std::size_t j = 0; j < factors.size(); ++j) {
        const int power = std::to_integer<int>(powers[(first + j) / 2] >> (j % 2 * 4)) & kMostPower;
        factors[j] = std::ldexp(1.0F, 2 * direction * power);
      }
      for (std::size_t at = first; at < matrix_.floats(); at += matrix_.columns)
        multiply_row(from + at, factors, to + at);
    }
  }

  const std::unique_ptr<Method> inner_;
  const MatrixShape matrix_;  // 0 by 0 if the tensor gets no scales
};

}  // namespace

std::unique_ptr<Method> with_column_scales(std::unique_ptr<Method> inner, MatrixShape matrix) {
  const bool gains = std::min(matrix.rows, matrix.columns) > 1 && matrix.floats() >= kLeastScaledFloats;
  return std::make_unique<ColumnScales>(std::move(inner), gains ? matrix : MatrixShape());
}

}  // namespace gossamer
