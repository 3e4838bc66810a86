#include "core/buffers.h"

#ifdef __linux__
#include <sys/mman.h>
#endif

#include <atomic>

namespace gossamer {
namespace {

// Without a mutex, which a fork could inherit locked. The block begins with its length.
std::atomic<void*> kept_block = nullptr;
std::atomic<int> block_reusers = 0;

struct DeleteReusable {
  void operator()(const FloatBuffer* buffer) const noexcept {
    std::default_delete<const FloatBuffer>()(buffer);
  }
};

}  // namespace

void* allocate_large_block(std::size_t size) {
  void* const block = kept_block.exchange(nullptr);
  if (block != nullptr && std::memcmp(block, &size, sizeof size) == 0) return block;
  ::operator delete(block);
  return ::operator new(size);
}

void free_large_block(void* block, std::size_t size) noexcept {
  std::memcpy(block, &size, sizeof size);
  ::operator delete(kept_block.exchange(block));
  if (block_reusers == 0) ::operator delete(kept_block.exchange(nullptr));
}

BlockReuse::BlockReuse() noexcept { ++block_reusers; }

BlockReuse::~BlockReuse() {
  if (--block_reusers == 0) ::operator delete(kept_block.exchange(nullptr));
}

SharedFloats reusable_floats(FloatBuffer buffer) {
  const std::shared_ptr<FloatBuffer> held(std::make_unique<FloatBuffer>(std::move(buffer)).release(),
                                          DeleteReusable());
  return {held, *held};
}

FloatBuffer* reusable_buffer(const std::shared_ptr<const void>& owner) noexcept {
  if (owner.use_count() != 1 || std::get_deleter<DeleteReusable>(owner) == nullptr) return nullptr;
  return static_cast<FloatBuffer*>(const_cast<void*>(owner.get()));
}

// Models of some size are read and written from end to end: with large pages there are fewer to look up, and
// the processor reads ahead further than 4 KiB.
void use_huge_pages([[maybe_unused]] void* begin, [[maybe_unused]] std::size_t size) noexcept {
#ifdef __linux__
  constexpr std::size_t kMany = std::size_t{4} << 20U;
  if (size < kMany) return;
  constexpr std::uintptr_t kHugePage = std::uintptr_t{2} << 20U;
  const auto address = reinterpret_cast<std::uintptr_t>(begin);
  const std::uintptr_t first = (address + kHugePage - 1) / kHugePage * kHugePage;
  const std::uintptr_t last = (address + size) / kHugePage * kHugePage;
  if (first < last) madvise(reinterpret_cast<void*>(first), last - first, MADV_HUGEPAGE);
#endif
}

}  // namespace gossamer
