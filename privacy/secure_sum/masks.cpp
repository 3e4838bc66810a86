#include "privacy/secure_sum/masks.h"

#include <sodium.h>

#include <algorithm>

#include "core/simd.h"

namespace gossamer::secure_sum {
namespace {

// The size of the blocks to which all masks are applied in turn, so that a block stays in the L1 cache.
constexpr std::size_t kStretchBytes = 8192;
constexpr std::size_t kCipherBlockBytes = 64;
alignas(64) constexpr std::array<unsigned char, kStretchBytes> kZeros{};

template <class Word, class Sum>
GOSSAMER_MULTIVERSION void add_words(Sum* __restrict sum, const void* __restrict words, std::size_t count,
                                     bool subtract = false) {
  for (std::size_t i = 0; i < count; ++i) {
    Word word;
    std::memcpy(&word, static_cast<const std::byte*>(words) + i * sizeof word, sizeof word);
    sum[i] = subtract ? sum[i] - word : sum[i] + word;
  }
}

constexpr std::uint32_t low_bits(std::uint32_t bits) { return ~0U >> (32 - bits); }

// Applies the masks to `part`, which begins at index `offset` of its vector, a multiple of a stretch.
template <class Word, class Sum>
void mask_part(std::span<Sum> part, std::size_t offset, std::span<const Mask> masks) {
  constexpr std::size_t kWords = kStretchBytes / sizeof(Word);
  // A key makes one mask only, so the nonces can be fixed.
  constexpr std::array<unsigned char, crypto_stream_chacha20_NONCEBYTES> kNonce{sizeof(Word) == 8 ? 1 : 0};
  alignas(64) Wiped<std::array<unsigned char, kStretchBytes>> stream;
  alignas(64) Wiped<std::array<Word, kWords>> sum;
  for (std::size_t first = 0; first < part.size(); first += kWords) {
    const std::size_t count = std::min(kWords, part.size() - first);
    sum.value.fill(0);
    for (const Mask& mask : masks) {
      crypto_stream_chacha20_xor_ic(stream.value.data(), kZeros.data(), count * sizeof(Word), kNonce.data(),
                                    (offset + first) * sizeof(Word) / kCipherBlockBytes,
                                    mask.key.value.data());
      add_words<Word>(sum.value.data(), stream.value.data(), count, mask.subtract);
    }
    add_words<Word>(&part[first], sum.value.data(), count);
  }
}

void mask_values(std::span<std::uint32_t> part, std::size_t offset, std::uint32_t bits,
                 std::span<const Mask> masks) {
  if (mask_bytes_per_value(bits) == 2)
    mask_part<std::uint16_t>(part, offset, masks);
  else
    mask_part<std::uint32_t>(part, offset, masks);
}

// Calls use(offset, copy) for parts of whole stretches, whose packed values are whole bytes.
template <class Number, class Use>
void for_each_copied_part(std::span<const Number> all, const Use& use) {
  std::vector<Number> copy;
  for (std::size_t offset = 0; offset < all.size(); offset += kStretchBytes) {
    const auto part = all.subspan(offset, std::min(kStretchBytes, all.size() - offset));
    copy.assign(part.begin(), part.end());
    use(offset, std::span(copy));
  }
}

void pack_values(Bytes& out, std::span<const std::uint32_t> values, std::uint32_t bits) {
  const std::size_t begin = out.size();
  out.resize(begin + packed_bytes(values.size(), bits));
  std::byte* next = out.data() + begin;
  std::uint64_t pending = 0;
  std::uint32_t filled = 0;
  for (const std::uint32_t value : values) {
    pending |= std::uint64_t{value & low_bits(bits)} << filled;
    filled += bits;
    if (filled < 32) continue;
    std::memcpy(next, &pending, 4);
    next += 4;
    pending >>= 32;
    filled -= 32;
  }
  if (filled > 0) std::memcpy(next, &pending, (filled + 7) / 8);
}

void add_packed_values(std::span<std::uint32_t> sum, std::uint32_t bits, ByteSpan packed) noexcept {
  if (bits == 16) return add_words<std::uint16_t>(sum.data(), packed.data(), sum.size());
  if (bits == 32) return add_words<std::uint32_t>(sum.data(), packed.data(), sum.size());
  for (std::size_t i = 0, bit = 0; i < sum.size(); ++i, bit += bits) {
    std::uint64_t window = 0;
    if (const std::size_t left = packed.size() - bit / 8; left >= sizeof window)
      std::memcpy(&window, &packed[bit / 8], sizeof window);
    else
      std::memcpy(&window, &packed[bit / 8], left);
    sum[i] += static_cast<std::uint32_t>(window >> (bit % 8));
  }
}

}  // namespace

Residues Residues::zeros(const Shape& shape) {
  return {std::vector<std::uint32_t>(shape.values), std::vector<std::uint64_t>(shape.totals)};
}

void apply_masks(Residues& vector, std::uint32_t bits, std::span<const Mask> masks) {
  mask_values(vector.values, 0, bits, masks);
  mask_part<std::uint64_t>(std::span(vector.totals), 0, masks);
}

void reduce(Residues& vector, std::uint32_t bits) noexcept {
  for (std::uint32_t& value : vector.values) value &= low_bits(bits);
}

void put_packed(Bytes& out, const Residues& vector, std::uint32_t bits) {
  out.reserve(out.size() + packed_bytes(vector.values.size(), bits) + bytes_of(vector.totals).size());
  pack_values(out, vector.values, bits);
  put(out, vector.totals);
}

void put_masked(Bytes& out, std::span<const std::uint32_t> values, std::span<const std::uint64_t> totals,
                std::uint32_t bits, std::span<const Mask> masks) {
  out.reserve(out.size() + packed_bytes(values.size(), bits) + totals.size_bytes());
  for_each_copied_part(values, [&](std::size_t offset, std::span<std::uint32_t> part) {
    mask_values(part, offset, bits, masks);
    pack_values(out, part, bits);
  });
  for_each_copied_part(totals, [&](std::size_t offset, std::span<std::uint64_t> part) {
    mask_part<std::uint64_t>(part, offset, masks);
    put(out, ByteSpan(std::as_bytes(part)));
  });
}

void add_packed(Residues& sum, std::uint32_t bits, ByteSpan packed) noexcept {
  Cursor in(packed);
  add_packed_values(sum.values, bits, in.take(packed_bytes(sum.values.size(), bits)));
  for (std::uint64_t& total : sum.totals) total += in.get<std::uint64_t>();
}

}  // namespace gossamer::secure_sum
