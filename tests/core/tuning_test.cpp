#include "core/tuning.h"

#include <gtest/gtest.h>

#ifdef __GLIBC__

#include <cstdlib>
#include <memory>

#include "core/system/heap.h"

namespace gossamer {
namespace {

TEST(Tuning, LargeBlocksComeFromTheHeap) {
  tune_allocator();
  const auto mapped = heap_use().mapped_blocks;
  const std::unique_ptr<void, decltype(&std::free)> block(std::malloc(24 << 20), &std::free);
  EXPECT_NE(block.get(), nullptr);
  EXPECT_EQ(heap_use().mapped_blocks, mapped);
}

TEST(Tuning, LeavesWhatTheUserHasSet) {
  unsetenv("OMP_NUM_THREADS");
  setenv("OPENBLAS_NUM_THREADS", "3", 1);
  EXPECT_TRUE(settle_environment());
  EXPECT_STREQ(std::getenv("OMP_NUM_THREADS"), "1");
  EXPECT_STREQ(std::getenv("OPENBLAS_NUM_THREADS"), "3");
  EXPECT_FALSE(settle_environment());
}

}  // namespace
}  // namespace gossamer
#endif
