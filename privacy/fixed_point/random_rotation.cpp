#include "privacy/fixed_point/random_rotation.h"

#include <bit>
#include <cmath>
#include <stdexcept>
#include <string>

#include "privacy/noise/noise_source.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kRotationStream = ~std::uint64_t{0};  // no client has this number

// Without the factor. Recursion keeps the short distances within the cache.
void walsh_hadamard(std::span<double> values) {
  constexpr std::size_t kCached = 1024;
  std::size_t distance = 1;
  if (values.size() > kCached) {
    distance = values.size() / 2;
    walsh_hadamard(values.first(distance));
    walsh_hadamard(values.last(distance));
  }
  for (; distance < values.size(); distance *= 2) {
    for (std::size_t begin = 0; begin < values.size(); begin += 2 * distance) {
      for (std::size_t i = begin; i < begin + distance; ++i) {
        const double a = values[i], b = values[i + distance];
        values[i] = a + b;
        values[i + distance] = a - b;
      }
    }
  }
}

}  // namespace

RandomRotation::RandomRotation(std::size_t size, std::uint64_t seed, std::uint64_t round)
    : size_(size), signs_(window(size) / 4 + 1) {
  make_insecure_noise_source(seed, kRotationStream, round)->fill(signs_);
}

std::size_t RandomRotation::window(std::size_t size) noexcept { return std::bit_floor(size); }

void RandomRotation::apply(std::span<double> values) const {
  check_size(values.size());
  const std::size_t length = window(size_);
  flip_and_scale(values.first(length), 0);
  walsh_hadamard(values.first(length));
  if (length == size_) return;
  flip_and_scale(values.last(length), length);
  walsh_hadamard(values.last(length));
}

void RandomRotation::undo(std::span<double> values) const {
  check_size(values.size());
  const std::size_t length = window(size_);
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
