#pragma once

#include <malloc.h>

#include <cstddef>
#include <type_traits>

namespace gossamer {

struct HeapUse {
  std::size_t allocated = 0;  // bytes
  std::size_t kept = 0;       // bytes that were freed, and wait for the next request
  std::size_t mapped_blocks = 0;
};

// Returns glibc's heap statistics (modulo 4 GiB before version 2.33). Other C libraries give zeros.
inline HeapUse heap_use() {
#ifdef __GLIBC__
#if __GLIBC_PREREQ(2, 33)
  const auto info = mallinfo2();
#else
  const auto info = mallinfo();
#endif
  using Count = std::make_unsigned_t<decltype(info.hblks)>;
  return {static_cast<Count>(info.uordblks) + static_cast<Count>(info.hblkhd),
          static_cast<Count>(info.fordblks), static_cast<Count>(info.hblks)};
#else
  return {};
#endif
}

}  // namespace gossamer
