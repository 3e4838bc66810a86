#include "engine/site/hashes.h"

#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "core/byte_source.h"
#include "core/error.h"
#include "privacy/secure_sum/key_files.h"

namespace gossamer {
namespace {

constexpr std::size_t kIdDigits = 32;

// SHA-256 by OpenSSL, which uses CPU instructions and is several times as fast as libsodium.
class Sha256 {
 public:
  Sha256() {
    if (!state_ || EVP_DigestInit_ex(state_.get(), EVP_sha256(), nullptr) != 1)
      throw RunError("OpenSSL has no SHA-256");
  }
  void add(std::span<const std::byte> bytes) { EVP_DigestUpdate(state_.get(), bytes.data(), bytes.size()); }
  std::string result() {
    secure_sum::Digest digest{};
    EVP_DigestFinal_ex(state_.get(), digest.data(), nullptr);
    return secure_sum::hex_of(digest);
  }

 private:
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> state_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
};

}  // namespace

std::string sha256_of(std::string_view text) {
  Sha256 hash;
  hash.add(std::as_bytes(std::span(text)));
  return hash.result();
}

std::string sha256_of(const SharedBytes& bytes) {
  Sha256 hash;
  for_each_piece(bytes, [&](std::span<const std::byte> piece) { hash.add(piece); });
  return hash.result();
}

std::string random_id() {
  secure_sum::start_crypto();
  return secure_sum::hex_of(secure_sum::random_key().value).substr(0, kIdDigits);
}

bool is_random_id(std::string_view text) {
  return text.size() == kIdDigits && text.find_first_not_of("0123456789abcdef") == text.npos;
}

std::string sha256_of(std::vector<HashedTensor> tensors) {
  std::ranges::sort(tensors, {}, &HashedTensor::name);
  Sha256 hash;
  std::vector<float> room(kPieceBytes / sizeof(float));
  for (const HashedTensor& tensor : tensors) {
    const std::string head = sha256_of(tensor.name) + std::to_string(tensor.size) + '\n';
    hash.add(std::as_bytes(std::span(head)));
    for (std::size_t begin = 0; begin < tensor.size; begin += room.size()) {
      const auto piece = std::span(room).first(std::min(room.size(), tensor.size - begin));
      tensor.read(begin, piece);
      for (float& value : piece) value += 0.0F;  // turns -0 into 0, which is how integer tensors store it
      hash.add(std::as_bytes(piece));
    }
  }
  return hash.result();
}

}  // namespace gossamer
