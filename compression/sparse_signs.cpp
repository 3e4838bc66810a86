#include "compression/sparse_signs.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "compression/sparse_indices.h"

namespace gossamer {
namespace {

using SignCount = std::uint32_t;

std::size_t sign_count(std::span<const std::byte> payload) noexcept {
  SignCount count = 0;
  std::memcpy(&count, payload.data(), sizeof count);
  return count;
}

std::span<const std::byte> indices_of_signs(std::span<const std::byte> payload, std::size_t count) noexcept {
  return payload.subspan(sizeof(SignCount), payload.size() - sizeof(SignCount) - (count + 7) / 8);
}

}  // namespace

std::size_t most_sign_bytes(std::size_t floats) noexcept {
  return sizeof(SignCount) + IndexCode::most_bytes(floats) + (floats + 7) / 8;
}

std::size_t write_sparse_signs(const SparseFloats& chosen, std::size_t floats, float magnitude,
                               float* residual, std::byte* out) noexcept {
  const std::size_t count = chosen.indices.size();
  const auto written = static_cast<SignCount>(count);
  std::memcpy(out, &written, sizeof written);
  std::size_t length = sizeof written;
  if (count == 0) return length;
  length += IndexCode(floats, count).encode(chosen.indices, out + length);
  std::fill_n(out + length, (count + 7) / 8, std::byte{0});
  for (std::size_t i = 0; i < count; ++i) {
    const bool negative = chosen.values[i] < 0;
    if (negative) out[length + i / 8] |= static_cast<std::byte>(1U << (i % 8));
    if (residual != nullptr) residual[chosen.indices[i]] -= negative ? -magnitude : magnitude;
  }
  return length + (count + 7) / 8;
}

bool is_valid_sparse_signs(std::span<const std::byte> payload, std::size_t floats) noexcept {
  if (payload.size() < sizeof(SignCount)) return false;
  const std::size_t count = sign_count(payload);
  if (count == 0) return payload.size() == sizeof(SignCount);
  if (count > floats || payload.size() < sizeof(SignCount) + (count + 7) / 8) return false;
  const IndexCode code(floats, count);
  IndexCode::Reader reader(code, indices_of_signs(payload, count));
  for (std::size_t i = 0; i < count; ++i) {
    if (!reader.next()) return false;
  }
  const std::size_t used = count % 8;
  return reader.is_at_end() && (used == 0 || std::to_integer<unsigned>(payload.back()) >> used == 0);
}

void add_sparse_signs(std::span<const std::byte> payload, float magnitude, std::span<float> sum) noexcept {
  const std::size_t count = sign_count(payload);
  if (count == 0) return;
  const auto signs = payload.last((count + 7) / 8);
  const IndexCode code(sum.size(), count);
  IndexCode::Reader reader(code, indices_of_signs(payload, count));
  for (std::size_t i = 0; i < count; ++i) {
    const bool negative = (std::to_integer<unsigned>(signs[i / 8]) >> (i % 8) & 1U) != 0;
    sum[*reader.next()] += negative ? -magnitude : magnitude;
  }
}

}  // namespace gossamer
