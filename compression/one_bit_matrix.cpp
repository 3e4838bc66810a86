// 1-bit SGD for gradients, whose rows and columns differ in size by orders of magnitude. With one scale per
// block, small gradients get the noise of large ones, which Adam then takes for their size. Here
//   r_i = mean_j |t_ij|,   c_j = sum_i r_i |t_ij| / sum_i r_i^2,   decoded_ij = sign(t_ij) r_i c_j,
// so that c is the least-squares fit for r. The payload is c, then per row r_i and a bit per value, 1 if it
// is negative. Scales are bf16, rounded towards zero.
#include "compression/one_bit_matrix.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <numeric>

#include "compression/matrix.h"
#include "compression/methods.h"
#include "core/simd.h"

namespace gossamer {
namespace {

using MatrixScale = std::uint16_t;

float scale_at(const std::byte* scales, std::size_t i = 0) noexcept {
  MatrixScale bits = 0;
  std::memcpy(&bits, scales + i * sizeof bits, sizeof bits);
  return std::bit_cast<float>(std::uint32_t{bits} << 16U);
}

void store_scale(double scale, std::byte* scales, std::size_t i = 0) noexcept {
  const auto bits = static_cast<MatrixScale>(std::bit_cast<std::uint32_t>(static_cast<float>(scale)) >> 16U);
  std::memcpy(scales + i * sizeof bits, &bits, sizeof bits);
}

GOSSAMER_MULTIVERSION const float* add_to_residual(const float* __restrict row, float* __restrict residual,
                                                   std::size_t n) {
  for (std::size_t j = 0; j < n; ++j) residual[j] += row[j];
  return residual;
}

// Returns the mean absolute value. It sums in a fixed order, so that all CPUs get the same bits.
GOSSAMER_MULTIVERSION double mean_magnitude(const float* row, std::size_t n) {
  std::array<double, 16> lanes{};
  const std::size_t whole = n - n % lanes.size();
  for (std::size_t j = 0; j < whole; j += lanes.size()) {
    for (std::size_t k = 0; k < lanes.size(); ++k) lanes[k] += static_cast<double>(std::abs(row[j + k]));
  }
  for (std::size_t j = whole; j < n; ++j) lanes[j - whole] += static_cast<double>(std::abs(row[j]));
  return std::accumulate(lanes.begin(), lanes.end(), 0.0) / static_cast<double>(n);
}

// Writes a row's signs, and adds its magnitudes times `scale` to the columns' sums.
GOSSAMER_MULTIVERSION void encode_row_signs(const float* __restrict row, std::size_t n, double scale,
                                            double* __restrict columns, std::byte* __restrict bits) {
  for (std::size_t j = 0; j < n; ++j) columns[j] += scale * static_cast<double>(std::abs(row[j]));
  for (std::size_t begin = 0; begin < n; begin += 32) {
    const auto count = static_cast<std::uint32_t>(std::min<std::size_t>(32, n - begin));
    std::uint32_t word = 0;
    for (std::uint32_t k = 0; k < count; ++k) word |= static_cast<std::uint32_t>(row[begin + k] < 0) << k;
    count == 32 ? std::memcpy(bits + begin / 8, &word, 4)
                : std::memcpy(bits + begin / 8, &word, (count + 7) / 8);
  }
}

GOSSAMER_MULTIVERSION void add_decoded_row(const std::byte* __restrict bits,
                                           const std::byte* __restrict columns, float scale, float weight,
                                           float* __restrict sum, std::size_t n) {
  for (std::size_t begin = 0; begin < n; begin += 32) {
    const auto count = static_cast<std::uint32_t>(std::min<std::size_t>(32, n - begin));
    std::uint32_t word = 0;
    count == 32 ? std::memcpy(&word, bits + begin / 8, 4)
                : std::memcpy(&word, bits + begin / 8, (count + 7) / 8);
    for (std::uint32_t k = 0; k < count; ++k) {
      const auto magnitude = std::bit_cast<std::uint32_t>(scale * scale_at(columns, begin + k));
      sum[begin + k] += weight * std::bit_cast<float>(magnitude | word >> k << 31U);
    }
  }
}

class OneBitMatrix final : public FusedMethod {
 public:
  explicit OneBitMatrix(MatrixShape shape) : rows_(shape.rows), columns_(shape.columns) {}

  CompressorTraits traits() const noexcept override { return {.norm_nonincreasing = true}; }
  bool by_tensor() const noexcept override { return true; }
  std::size_t most_bytes(std::size_t /*floats*/) const noexcept override { return row_offset(rows_); }
  std::size_t scratch_bytes(std::size_t /*floats*/) const noexcept override {
    return alignof(double) + columns_ * sizeof(double);
  }

  bool is_valid(std::span<const std::byte> payload, std::size_t floats) const noexcept override {
    if (floats != rows_ * columns_ || payload.size() != row_offset(rows_)) return false;
    const auto is_scale = [](float x) { return std::isfinite(x) && !std::signbit(x); };
    float largest = 0;
    for (std::size_t j = 0; j < columns_; ++j) {
      if (!is_scale(scale_at(payload.data(), j))) return false;
      largest = std::max(largest, scale_at(payload.data(), j));
    }
    for (std::size_t i = 0; i < rows_; ++i) {
      if (!is_scale(scale_at(payload.data() + row_offset(i)) * largest)) return false;
      const auto last = std::to_integer<unsigned>(payload[row_offset(i + 1) - 1]);
      if (columns_ % 8 != 0 && last >> columns_ % 8 != 0) return false;
    }
    return true;
  }

  void add(std::span<const std::byte> payload, float weight, std::span<float> sum) const noexcept override {
    for (std::size_t i = 0; i < rows_; ++i) {
      const std::byte* const row = payload.data() + row_offset(i);
      add_decoded_row(row + sizeof(MatrixScale), payload.data(), scale_at(row), weight,
                      sum.data() + i * columns_, columns_);
    }
  }

 private:
  std::optional<std::size_t> write(std::span<const float> values, float* residual, EncodeContext /*context*/,
                                   std::span<std::byte> payload) const override {
    const std::size_t length = row_offset(rows_);
    void* behind = payload.data() + length;
    std::size_t room = payload.size() - length;
    auto* const sums =
        static_cast<double*>(std::align(alignof(double), columns_ * sizeof(double), behind, room));
    std::fill_n(sums, columns_, 0.0);
    double squares = 0;
    for (std::size_t i = 0; i < rows_; ++i) {
      const float* row = values.data() + i * columns_;
      if (residual != nullptr) row = add_to_residual(row, residual + i * columns_, columns_);
      std::byte* const out = payload.data() + row_offset(i);
      store_scale(mean_magnitude(row, columns_), out);
      const double scale = scale_at(out);
      squares += scale * scale;
      encode_row_signs(row, columns_, scale, sums, out + sizeof(MatrixScale));
    }
    for (std::size_t j = 0; j < columns_; ++j)
      store_scale(squares > 0 ? sums[j] / squares : 0, payload.data(), j);
    if (!is_valid(payload.first(length), values.size())) return std::nullopt;
    if (residual != nullptr) add(payload, -1, {residual, values.size()});
    return length;
  }

  std::size_t row_offset(std::size_t row) const noexcept {
    return columns_ * sizeof(MatrixScale) + row * (sizeof(MatrixScale) + (columns_ + 7) / 8);
  }

  const std::size_t rows_, columns_;
};

}  // namespace

bool has_matrix_scales(const Options& options) {
  return options.text("compression.one_bit.scales") == "matrix";
}

std::unique_ptr<Method> make_one_bit_matrix(const Options& options, std::span<const std::int64_t> shape) {
  constexpr std::size_t kLeastSide = 8;  // below it, the scales take over twice the bits of the signs
  const MatrixShape matrix(shape);
  if (has_matrix_scales(options) && std::min(matrix.rows, matrix.columns) >= kLeastSide)
    return std::make_unique<OneBitMatrix>(matrix);
  return make_one_bit(options);
}

}  // namespace gossamer
