#pragma once

#include <bit>
#include <cstddef>
#include <cstring>
#include <memory>
#include <ranges>
#include <span>
#include <type_traits>
#include <vector>

namespace gossamer::secure_sum {

static_assert(std::endian::native == std::endian::little, "numbers are little-endian and sent as they lie");

using Bytes = std::vector<std::byte>;
using ByteSpan = std::span<const std::byte>;

// Writes zeros that the optimiser does not remove.
void wipe(void* memory, std::size_t bytes) noexcept;

template <class T>
struct Wiped {
  T value{};
  ~Wiped() { wipe(&value, sizeof value); }
};

template <class T>
struct WipingAllocator {
  using value_type = T;

  WipingAllocator() = default;
  template <class U>
  explicit WipingAllocator(const WipingAllocator<U>&) noexcept {}

  T* allocate(std::size_t count) { return std::allocator<T>().allocate(count); }
  void deallocate(T* memory, std::size_t count) noexcept {
    wipe(memory, count * sizeof(T));
    std::allocator<T>().deallocate(memory, count);
  }
  bool operator==(const WipingAllocator&) const = default;
};

template <class T>
using WipedVector = std::vector<T, WipingAllocator<T>>;
using SecretBytes = WipedVector<std::byte>;

// A type without padding or pointers, which is sent and hashed as it lies in memory.
template <class T>
concept Plain =
    std::has_unique_object_representations_v<T> && std::is_standard_layout_v<T> && !std::is_pointer_v<T> &&
    !std::is_same_v<T, bool> && !std::ranges::view<T>;

template <Plain T>
ByteSpan bytes_of(const T& value) noexcept {
  return std::as_bytes(std::span(&value, 1));
}
template <Plain T, class Allocator>
ByteSpan bytes_of(const std::vector<T, Allocator>& values) noexcept {
  return std::as_bytes(std::span(values));
}
inline ByteSpan bytes_of(ByteSpan bytes) noexcept { return bytes; }

// Appends the parts, without their lengths.
template <class Allocator, class... Parts>
void put(std::vector<std::byte, Allocator>& out, const Parts&... parts) {
  for (const ByteSpan part : {bytes_of(parts)...}) out.insert(out.end(), part.begin(), part.end());
}

// Reads untrusted bytes. A read beyond the end gives zeros or an empty span, and ok() is false from then on.
class Cursor {
 public:
  explicit Cursor(ByteSpan bytes) noexcept : rest_(bytes) {}

  ByteSpan take(std::size_t bytes) noexcept {
    ok_ = ok_ && bytes <= rest_.size();
    if (!ok_) return {};
    const ByteSpan taken = rest_.first(bytes);
    rest_ = rest_.subspan(bytes);
    return taken;
  }
  template <Plain T>
  T get() noexcept {
    T value{};
    if (const ByteSpan bytes = take(sizeof value); ok_) std::memcpy(&value, bytes.data(), sizeof value);
    return value;
  }
  // Reads `count` values. Allocates only if their bytes are there.
  template <Plain T, class Allocator>
  void get(std::vector<T, Allocator>& values, std::size_t count) {
    ok_ = ok_ && count <= rest_.size() / sizeof(T);
    values.resize(ok_ ? count : 0);
    if (!values.empty()) std::memcpy(values.data(), take(count * sizeof(T)).data(), count * sizeof(T));
  }

  void fail() noexcept { ok_ = false; }
  bool ok() const noexcept { return ok_; }
  bool has_exactly_left(std::size_t bytes) const noexcept { return ok_ && rest_.size() == bytes; }
  ByteSpan rest() const noexcept { return rest_; }

 private:
  ByteSpan rest_;
  bool ok_ = true;
};

}  // namespace gossamer::secure_sum
