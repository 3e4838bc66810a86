// Fixed point for a secure sum without noise: the sum cannot overflow.
#pragma once

#include <cstdint>
#include <span>

namespace gossamer {

// Statistics from one pass over a vector.
struct VectorStatistics {
  float peak = 0;          // the largest magnitude; not finite if a value is not
  std::uint64_t mark = 0;  // a checksum of all values
};
VectorStatistics statistics_of_vector(std::span<const float> values);

// Encodes bounded values as fixed-point residues whose sum cannot overflow. Immutable.
class BoundedEncoding {
 public:
  // Returns the largest magnitude for each of `clients` summands. Requires 2 <= bits <= 63 and clients > 0.
  static std::uint64_t units_per_client(unsigned bits, std::uint64_t clients) noexcept {
    return ((std::uint64_t{1} << (bits - 1)) - 1) / clients;
  }

  // Scales for weighted values within +-bound. Throws ConfigError if the bits leave no unit per client.
  BoundedEncoding(unsigned bits, std::uint64_t clients, double bound);

  // Returns the number of integer units that stand for the value 1.
  double scale() const noexcept { return scale_; }

  // Rounds scale * weight * value at random, without bias; `key` seeds the draws. Requires finite values,
  // weight * |value| <= bound, and as many residues as values.
  void encode(std::span<const float> values, double weight, std::uint64_t key,
              std::span<std::uint32_t> residues) const;

 private:
  unsigned bits_;
  double scale_;
};

}  // namespace gossamer
