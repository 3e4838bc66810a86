#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace gossamer {

// The randomised Hadamard transform of a whole update: random signs, then the orthonormal Walsh-Hadamard
// matrix. It keeps the L2 norm and spreads it over the values. If the size is no power of two, the first
// window_size() values are transformed and then the last, so no padding is sent.
//
// The signs are public: a round's clients and its server use the same seed and round. Privacy does not depend
// on them. Immutable.
class RandomRotation {
 public:
  RandomRotation(std::size_t size, std::uint64_t seed, std::uint64_t round);

  // Returns the largest power of two up to `size`. A rotated value's variance is at most norm^2 / window.
  static std::size_t window_size(std::size_t size) noexcept;

  // Apply or invert the rotation in place. Both throw std::logic_error if `values` has another size.
  void apply(std::span<double> values) const;
  void undo(std::span<double> values) const;

 private:
  void check_size(std::size_t size) const;
  void flip_and_scale(std::span<double> part, std::size_t first_sign) const;

  std::size_t size_;
  std::vector<std::byte> signs_;  // one bit per value of either window
};

}  // namespace gossamer
