#include "privacy/secure_sum/crypto.h"

#include <sodium.h>

#include <string>

#include "core/error.h"

namespace gossamer::secure_sum {
namespace {

constexpr std::size_t kNonceBytes = crypto_aead_chacha20poly1305_IETF_NPUBBYTES;
static_assert(kBoxOverhead == kNonceBytes + crypto_aead_chacha20poly1305_IETF_ABYTES);
static_assert(kSealOverhead == crypto_box_SEALBYTES);

const unsigned char* as_uchars(ByteSpan bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* as_writable_uchars(std::span<std::byte> bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

std::span<std::byte> append_space(Bytes& out, std::size_t bytes) {
  out.resize(out.size() + bytes);
  return std::span(out).last(bytes);
}

}  // namespace

void wipe(void* memory, std::size_t bytes) noexcept { sodium_memzero(memory, bytes); }

void start_crypto() {
  if (sodium_init() < 0) throw RunError("libsodium: no randomness from the operating system");
}

void fill_randomly(std::span<std::byte> bytes) {
  start_crypto();
  if (!bytes.empty()) randombytes_buf(bytes.data(), bytes.size());
}

Key random_key() {
  Key key;
  fill_randomly(std::as_writable_bytes(std::span(key.value)));
  return key;
}

Digest hash_parts(std::string_view label, std::initializer_list<ByteSpan> parts) {
  Digest digest;
  Wiped<crypto_generichash_state> state;
  crypto_generichash_init(&state.value, nullptr, 0, digest.size());
  const auto absorb = [&](ByteSpan part) {
    const std::uint64_t length = part.size();
    crypto_generichash_update(&state.value, as_uchars(bytes_of(length)), sizeof length);
    if (length > 0) crypto_generichash_update(&state.value, as_uchars(part), length);
  };
  absorb(std::as_bytes(std::span(std::string_view("gossamer secure sum 1"))));
  absorb(std::as_bytes(std::span(label)));
  for (const ByteSpan part : parts) absorb(part);
  crypto_generichash_final(&state.value, digest.data(), digest.size());
  return digest;
}

PublicKey public_key_of(const Key& secret) {
  PublicKey key;
  crypto_scalarmult_base(key.data(), secret.value.data());
  return key;
}

std::optional<Key> agree_on_key(const Key& secret, const PublicKey& other) {
  Key shared;
  if (crypto_scalarmult(shared.value.data(), secret.value.data(), other.data()) != 0) return std::nullopt;
  return shared;
}

void encrypt(Bytes& out, const Key& key, ByteSpan plain) {
  const std::span box = append_space(out, plain.size() + kBoxOverhead);
  fill_randomly(box.first(kNonceBytes));
  crypto_aead_chacha20poly1305_ietf_encrypt(as_writable_uchars(box) + kNonceBytes, nullptr, as_uchars(plain),
                                            plain.size(), nullptr, 0, nullptr, as_uchars(box),
                                            key.value.data());
}

bool decrypt(std::span<std::byte> plain, const Key& key, ByteSpan box) {
  return box.size() == plain.size() + kBoxOverhead &&
         crypto_aead_chacha20poly1305_ietf_decrypt(as_writable_uchars(plain), nullptr, nullptr,
                                                   as_uchars(box) + kNonceBytes, box.size() - kNonceBytes,
                                                   nullptr, 0, as_uchars(box), key.value.data()) == 0;
}

bool seal(Bytes& out, const PublicKey& receiver, ByteSpan plain) {
  const std::span box = append_space(out, plain.size() + kSealOverhead);
  return crypto_box_seal(as_writable_uchars(box), as_uchars(plain), plain.size(), receiver.data()) == 0;
}

bool unseal(std::span<std::byte> plain, const Key& secret, const PublicKey& own, ByteSpan box) {
  return box.size() == plain.size() + kSealOverhead &&
         crypto_box_seal_open(as_writable_uchars(plain), as_uchars(box), box.size(), own.data(),
                              secret.value.data()) == 0;
}

Cursor open_checksummed_state(ByteSpan state, std::string_view kind) {
  require_valid_state(state.size() >= sizeof(Digest), kind);
  const ByteSpan content = state.first(state.size() - sizeof(Digest));
  require_valid_state(Cursor(state.last(sizeof(Digest))).get<Digest>() == hash(kind, content), kind);
  return Cursor(content);
}

void require_valid_state(bool fits, std::string_view kind) {
  if (!fits)
    throw FileError("secure aggregation: the " + std::string(kind) + " is damaged or belongs to another run");
}

}  // namespace gossamer::secure_sum
