#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "privacy/secure_sum/crypto.h"

namespace gossamer::secure_sum {

constexpr std::size_t packed_bytes(std::size_t count, std::uint32_t bits) noexcept {
  return (count * bits + 7) / 8;
}

// The shape of a summed vector: values modulo 2^bits, such as an update, and totals modulo 2^64, such as a
// weight and metrics. Either part may be empty.
struct Shape {
  std::uint32_t values = 0;
  std::uint32_t bits = 32;  // 1 to 32
  std::uint32_t totals = 0;

  constexpr std::size_t bytes() const noexcept {
    return packed_bytes(values, bits) + packed_bytes(totals, 64);
  }
  bool operator==(const Shape&) const = default;
};

// A vector of a secure sum. The higher bits of a value are ignored until reduce() clears them.
struct Residues {
  std::vector<std::uint32_t> values{};
  std::vector<std::uint64_t> totals{};

  static Residues zeros(const Shape& shape);
  bool operator==(const Residues&) const = default;
};

// A mask from the key's ChaCha20 streams, as little-endian words: nonce 0 for the values, 1 for the totals.
struct Mask {
  Key key;
  bool subtract = false;
};

constexpr std::size_t mask_bytes_per_value(std::uint32_t bits) noexcept { return bits <= 16 ? 2 : 4; }
void apply_masks(Residues& vector, std::uint32_t bits, std::span<const Mask> masks);
void reduce(Residues& vector, std::uint32_t bits) noexcept;

// Appends the values bit-packed, lowest bit first, and then the totals from the next whole byte on.
void put_packed(Bytes& out, const Residues& vector, std::uint32_t bits);
// Appends the masked vector like put_packed(), without ever holding all of it in memory.
void put_masked(Bytes& out, std::span<const std::uint32_t> values, std::span<const std::uint64_t> totals,
                std::uint32_t bits, std::span<const Mask> masks);
// Adds a packed vector to `sum`. `packed` must have the bytes() of the sum's shape; it needs no alignment.
void add_packed(Residues& sum, std::uint32_t bits, ByteSpan packed) noexcept;

}  // namespace gossamer::secure_sum
