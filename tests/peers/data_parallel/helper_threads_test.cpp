#include "peers/data_parallel/helper_threads.h"

#include <gtest/gtest.h>

#include <latch>
#include <limits>
#include <numeric>

#include "compression/methods.h"

namespace gossamer {
namespace {

TEST(HelperThreads, RunTasksBesideTheirOwner) {
  const HelperThreads helpers(2);
  for (int repeat = 0; repeat < 20; ++repeat) {
    std::latch all_running(3);
    std::vector<int> calls(3);
    SpareCores::for_each(calls.size(), [&](std::size_t task) {
      all_running.arrive_and_wait();
      ++calls[task];
    });
    EXPECT_EQ(calls, std::vector(3, 1));
  }
}

TEST(HelperThreads, ChangeNoBitOfEden) {
  auto schema = std::make_shared<OptionSchema>();
  add_compression_options(*schema);
  const auto method = make_eden(Options(schema));
  FloatBuffer values(700'001);
  std::iota(values.begin(), values.end(), -1000.0F);
  ByteBuffer payload(method->room_bytes(values.size()));
  const auto send = [&] {
    FloatBuffer decoded(values.size(), 0.0F);
    EXPECT_EQ(method->encode(values, {}, {7}, payload), payload.size());
    method->add(payload, 1, decoded);
    return std::pair(payload, decoded);
  };
  const auto alone = send();
  const HelperThreads helpers(3);
  EXPECT_TRUE(send() == alone);
  values[300'000] = std::numeric_limits<float>::quiet_NaN();
  EXPECT_FALSE(method->encode(values, {}, {}, payload));
}

}  // namespace
}  // namespace gossamer
