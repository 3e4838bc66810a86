// The payload has four bits per column: the power of four by which it was divided, or 15 for zeros. Then it
// has a bit per row, which is set for zeros, and then the other method's payload.
#include "compression/matrix_profile.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <utility>

#include "core/simd.h"

namespace gossamer {
namespace {

constexpr int kZeroColumn = 15;
constexpr float kLeastImbalance = 32;  // below it, the small columns' noise is at most about their own size
constexpr std::size_t kFewZeros =
    8;  // up to an eighth, such as a few dead units, is not worth further passes
constexpr std::size_t kSampledRows = 16, kLeastProfiledFloats = 256;

// Writes the sum of each column's magnitudes, in every `stride`th row.
GOSSAMER_MULTIVERSION void sum_columns(std::span<const float> values, std::size_t stride,
                                       std::span<float> sums) {
  std::ranges::fill(sums, 0.0F);
  for (std::size_t row = 0; row < values.size(); row += stride * sums.size()) {
    for (std::size_t j = 0; j < sums.size(); ++j) sums[j] += std::abs(values[row + j]);
  }
}

GOSSAMER_MULTIVERSION void divide_row(const float* row, std::span<const float> factors, float* to) {
  for (std::size_t j = 0; j < factors.size(); ++j) to[j] = row[j] / std::max(factors[j], 1.0F);
}

GOSSAMER_MULTIVERSION void add_multiplied_row(const float* row, std::span<const float> factors, float* sum) {
  constexpr float kMost = std::numeric_limits<float>::max();
  for (std::size_t j = 0; j < factors.size(); ++j) sum[j] += std::clamp(row[j] * factors[j], -kMost, kMost);
}

bool has_any_bit(std::span<const std::byte> bytes) {
  return std::ranges::any_of(bytes, [](std::byte bits) { return bits != std::byte{0}; });
}

class MatrixProfile final : public Method {
 public:
  MatrixProfile(std::unique_ptr<Method> inner, MatrixShape matrix)
      : inner_(std::move(inner)),
        matrix_(matrix),
        column_bytes_((matrix.columns + 1) / 2),
        profile_bytes_(column_bytes_ + (matrix.rows + 7) / 8) {}

  CompressorTraits traits() const noexcept override { return {.unbiased = inner_->traits().unbiased}; }
  bool by_tensor() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t floats) const noexcept override {
    return profile_bytes_ + inner_->most_bytes(floats);
  }
  std::size_t scratch_bytes(std::size_t floats) const noexcept override {
    return inner_->scratch_bytes(floats) + (scratch_floats() + 1) * sizeof(float);
  }

  std::optional<std::size_t> encode(std::span<const float> values, std::span<float> state,
                                    EncodeContext context, std::span<std::byte> payload) const override {
    if (profile_bytes_ == 0) return inner_->encode(values, state, context, payload);
    const auto columns = payload.first(column_bytes_);
    const auto own = payload.subspan(profile_bytes_, inner_->room_bytes(values.size()));
    void* behind = own.data() + own.size();
    std::size_t room = (scratch_floats() + 1) * sizeof(float);
    auto* const scratch = static_cast<float*>(std::align(alignof(float), room - sizeof(float), behind, room));
    mark_zero_rows(values, payload.first(profile_bytes_).subspan(column_bytes_));
    // A few rows tell whether all must be read.
    const std::size_t stride = std::max<std::size_t>(matrix_.rows / kSampledRows, 1);
    bool is_scaled = describe_columns(values, stride, scratch, columns);
    if (stride > 1 && has_any_bit(columns)) is_scaled = describe_columns(values, 1, scratch, columns);
    if (is_scaled) {
      const auto factors = factors_of(columns, scratch + values.size());
      for (std::size_t at = 0; at < values.size(); at += matrix_.columns)
        divide_row(values.data() + at, factors, scratch + at);
      values = {scratch, values.size()};
    }
    const auto length = inner_->encode(values, state, context, own);
    return length ? std::optional(profile_bytes_ + *length) : std::nullopt;
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    return payload.size() >= profile_bytes_ && inner_->is_valid(payload.subspan(profile_bytes_), floats);
  }

  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    const auto own = payload.subspan(profile_bytes_);
    if (!has_any_bit(payload.first(profile_bytes_))) return inner_->add(own, weight, sum);
    // calloc() leaves the pages of a large embedding's unused rows untouched.
    const std::unique_ptr<float, decltype(&std::free)> decoded(
        static_cast<float*>(std::calloc(scratch_floats(), sizeof(float))), std::free);
    if (!decoded) std::terminate();
    inner_->add(own, weight, {decoded.get(), sum.size()});
    const auto factors = factors_of(payload, decoded.get() + sum.size());
    for (std::size_t i = 0, at = 0; i < matrix_.rows; ++i, at += matrix_.columns) {
      if ((payload[column_bytes_ + i / 8] >> i % 8 & std::byte{1}) == std::byte{0})
        add_multiplied_row(decoded.get() + at, factors, sum.data() + at);
    }
  }

 private:
  std::size_t scratch_floats() const noexcept { return matrix_.floats() + matrix_.columns; }

  void mark_zero_rows(std::span<const float> values, std::span<std::byte> rows) const {
    std::ranges::fill(rows, std::byte{0});
    const auto is_zero = [&](std::size_t i) {
      return std::ranges::all_of(values.subspan(i * matrix_.columns, matrix_.columns),
                                 [](float x) { return x == 0; });
    };
    std::size_t zeros = 0;
    for (std::size_t i = 0; i < matrix_.rows; ++i) {
      if (!is_zero(i)) continue;
      rows[i / 8] |= std::byte{1} << i % 8;
      ++zeros;
    }
    if (kFewZeros * zeros <= matrix_.rows) std::ranges::fill(rows, std::byte{0});
  }

  // Brings each column down to the lower quartile of those that are not zero. Returns whether it scales any.
  bool describe_columns(std::span<const float> values, std::size_t stride, float* scratch,
                        std::span<std::byte> columns) const {
    std::ranges::fill(columns, std::byte{0});
    const std::span<float> sums(scratch, matrix_.columns);
    sum_columns(values, stride, sums);
    if (!std::ranges::all_of(sums, [](float sum) { return std::isfinite(sum); })) return false;
    float* const behind = scratch + sums.size();
    const std::span<float> ranked(behind, std::ranges::remove_copy(sums, behind, 0.0F).out);
    const bool has_zeros = kFewZeros * (sums.size() - ranked.size()) > sums.size();
    const float largest = std::ranges::max(sums);
    const auto small =
        std::ranges::count_if(ranked, [&](float sum) { return kLeastImbalance * sum <= largest; });
    const bool is_scaled = small > std::ssize(ranked) / 4;
    if (is_scaled) std::ranges::nth_element(ranked, ranked.begin() + std::ssize(ranked) / 4);
    for (std::size_t j = 0; j < sums.size() && (is_scaled || has_zeros); ++j) {
      const float ratio = is_scaled ? std::max(sums[j] / ranked[ranked.size() / 4], 1.0F) : 1;
      const int code = sums[j] == 0 ? kZeroColumn : std::min(std::ilogb(ratio) / 2, kZeroColumn - 1);
      columns[j / 2] |= static_cast<std::byte>(code << j % 2 * 4);
    }
    return is_scaled;
  }

  // Writes into `room` by how much each decoded column is multiplied.
  std::span<const float> factors_of(std::span<const std::byte> columns, float* room) const noexcept {
    for (std::size_t j = 0; j < matrix_.columns; ++j) {
      const int code = std::to_integer<int>(columns[j / 2] >> j % 2 * 4) & kZeroColumn;
      room[j] = code == kZeroColumn ? 0 : static_cast<float>(1 << 2 * code);
    }
    return {room, matrix_.columns};
  }

  const std::unique_ptr<Method> inner_;
  const MatrixShape matrix_;  // 0 by 0 if the tensor gets no profile
  const std::size_t column_bytes_, profile_bytes_;
};

}  // namespace

std::unique_ptr<Method> with_matrix_profile(std::unique_ptr<Method> inner, MatrixShape matrix) {
  const bool gains = std::min(matrix.rows, matrix.columns) > 1 && matrix.floats() >= kLeastProfiledFloats;
  return std::make_unique<MatrixProfile>(std::move(inner), gains ? matrix : MatrixShape());
}

}  // namespace gossamer
