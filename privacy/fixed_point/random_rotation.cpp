#include "privacy/fixed_point/random_rotation.h"

#include <bit>
#include <cmath>
#include <stdexcept>
#include <string>

#include "core/simd.h"
#include "privacy/noise/noise_source.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kRotationStream = ~std::uint64_t{0};  // no client has this id

// Applies two stages of the Hadamard transform at once, to four runs of `count` values.
GOSSAMER_MULTIVERSION
void hadamard_of_quarters(double* __restrict a, double* __restrict b, double* __restrict c,
                          double* __restrict d, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    const double ab = a[i] + b[i], ba = a[i] - b[i], cd = c[i] + d[i], dc = c[i] - d[i];
    a[i] = ab + cd;
    b[i] = ba + dc;
    c[i] = ab - cd;
    d[i] = ba - dc;
  }
}

// A constant size lets the compiler unroll all stages.
template <std::size_t kSize>
void small_hadamard(double* values) {
  if constexpr (kSize > 1) {
    small_hadamard<kSize / 2>(values);
    small_hadamard<kSize / 2>(values + kSize / 2);
    for (std::size_t i = 0; i < kSize / 2; ++i) {
      const double a = values[i], b = values[i + kSize / 2];
      values[i] = a + b;
      values[i + kSize / 2] = a - b;
    }
  }
}

// The unnormalised Walsh-Hadamard transform. Recursion keeps the short strides within the cache.
void walsh_hadamard(std::span<double> values) {
  double* const first = values.data();
  if (values.size() < 2) return;
  if (values.size() == 2) return small_hadamard<2>(first);
  if (values.size() == 16) return small_hadamard<16>(first);
  if (values.size() == 32) return small_hadamard<32>(first);
  const std::size_t quarter = values.size() / 4;
  for (std::size_t begin = 0; begin < values.size(); begin += quarter)
    walsh_hadamard(values.subspan(begin, quarter));
  hadamard_of_quarters(first, first + quarter, first + 2 * quarter, first + 3 * quarter, quarter);
}

}  // namespace

RandomRotation::RandomRotation(std::size_t size, std::uint64_t seed, std::uint64_t round)
    : size_(size), signs_(window_size(size) / 4 + 1) {
  make_insecure_noise_source(seed, kRotationStream, round)->fill(signs_);
}

std::size_t RandomRotation::window_size(std::size_t size) noexcept { return std::bit_floor(size); }

void RandomRotation::apply(std::span<double> values) const {
  check_size(values.size());
  const std::size_t length = window_size(size_);
  flip_and_scale(values.first(length), 0);
  walsh_hadamard(values.first(length));
  if (length == size_) return;
  flip_and_scale(values.last(length), length);
  walsh_hadamard(values.last(length));
}

void RandomRotation::undo(std::span<double> values) const {
  check_size(values.size());
  const std::size_t length = window_size(size_);
  if (length != size_) {
    walsh_hadamard(values.last(length));
    flip_and_scale(values.last(length), length);
  }
  walsh_hadamard(values.first(length));
  flip_and_scale(values.first(length), 0);
}

void RandomRotation::check_size(std::size_t size) const {
  if (size != size_)
    throw std::logic_error("rotation: " + std::to_string(size) + " values; expected " +
                           std::to_string(size_));
}

void RandomRotation::flip_and_scale(std::span<double> part, std::size_t first_sign) const {
  if (part.empty()) return;
  const double factor = 1 / std::sqrt(static_cast<double>(part.size()));
  for (std::size_t i = 0; i < part.size(); ++i) {
    const std::size_t sign = first_sign + i;
    const int bit = std::to_integer<int>(signs_[sign / 8] >> (sign % 8)) & 1;
    part[i] *= factor * (1 - 2 * bit);
  }
}

}  // namespace gossamer
