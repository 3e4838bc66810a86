#include "comms/payloads/spare_buffer.h"

#include <gtest/gtest.h>

namespace gossamer {
namespace {

TEST(SpareBuffer, IsUsedAgainSoonAndFreedLater) {
  const auto spare = std::make_shared<SpareBuffer>();
  spare->lend(spare->take(1000));
  ByteBuffer again = spare->take(900);
  EXPECT_EQ(again.capacity(), 1000U);
  spare->lend(std::move(again));
  spare->forget_old(SpareBuffer::Clock::now() + std::chrono::minutes(1));
  EXPECT_EQ(spare->take(900).capacity(), 900U);
}

}  // namespace
}  // namespace gossamer
