// The primitives of secure sums, all from libsodium.
#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "privacy/secure_sum/bytes.h"

namespace gossamer::secure_sum {

using Digest = std::array<unsigned char, 32>;
using PublicKey = std::array<unsigned char, 32>;
using Key = Wiped<std::array<unsigned char, 32>>;

// Initialises libsodium with the fastest code for this CPU. Throws RunError if the system has no randomness.
void start_crypto();
// Fills the bytes with randomness from the operating system.
void fill_randomly(std::span<std::byte> bytes);
Key random_key();

Digest hash_parts(std::string_view label, std::initializer_list<ByteSpan> parts);
// Returns the BLAKE2b of the label and the parts, each prefixed by its length. Every use has its own label.
template <class... Parts>
Digest hash(std::string_view label, const Parts&... parts) {
  return hash_parts(label, {bytes_of(parts)...});
}

// X25519. agree_on_key() is not set if the other key has small order; its result must be hashed before use.
PublicKey public_key_of(const Key& secret);
std::optional<Key> agree_on_key(const Key& secret, const PublicKey& other);

// ChaCha20-Poly1305 with a random nonce. encrypt() appends; decrypt() returns whether the box is authentic.
inline constexpr std::size_t kBoxOverhead = 12 + 16;
void encrypt(Bytes& out, const Key& key, ByteSpan plain);
[[nodiscard]] bool decrypt(std::span<std::byte> plain, const Key& key, ByteSpan box);

// Sealed boxes, which anybody can make and only the key's owner can open. seal() appends, and returns false
// if the key has small order.
inline constexpr std::size_t kSealOverhead = 32 + 16;
[[nodiscard]] bool seal(Bytes& out, const PublicKey& receiver, ByteSpan plain);
[[nodiscard]] bool unseal(std::span<std::byte> plain, const Key& secret, const PublicKey& own, ByteSpan box);

// Appends to a saved state a hash of its kind and content.
template <class Allocator>
void put_checksum(std::vector<std::byte, Allocator>& state, std::string_view kind) {
  put(state, hash(kind, state));
}
// Returns a saved state's content without its checksum. Throws FileError if the checksum is wrong.
Cursor open_checksummed_state(ByteSpan state, std::string_view kind);
// Throws FileError unless `fits`.
void require_valid_state(bool fits, std::string_view kind);

}  // namespace gossamer::secure_sum
