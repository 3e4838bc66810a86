// Runs whose updates pass from the trainer on one stand-in to the kernels on the other.
#include <gmock/gmock.h>

#include <algorithm>
#include <cmath>

#include "tests/gpu/stand_ins/fibres.h"
#include "tests/simulation/simulated.h"

namespace gossamer {
namespace {

class TrainerAndKernels : public testing::TestWithParam<const char*> {};

TEST_P(TrainerAndKernels, GiveTheModelOfTheCpu) {
  std::map<std::string, std::string> keys{{"compression.up", GetParam()},
                                          {"run.rounds", "2"},
                                          {"client.local_steps", "2"},
                                          {"server.shards", "2"}};
  // So short a run would send signs, which have no kernels.
  if (keys["compression.up"] == "dgc") keys["compression.dgc.values"] = "floats";
  const Outcome on_cpu = simulate(keys, 1);
  EXPECT_THAT(fibres::record().launched, testing::IsEmpty());
  keys["run.device"] = "cuda:1";
  const Outcome on_gpu = simulate(keys, 2);
  EXPECT_THAT(fibres::record().devices, testing::ElementsAre(1));
  ASSERT_EQ(on_gpu.model.size(), on_cpu.model.size());
  // A value at the edge between two codes may get the other one.
  std::size_t differing = 0;
  for (std::size_t i = 0; i < on_cpu.model.size(); ++i)
    differing += std::abs(on_gpu.model[i] - on_cpu.model[i]) < 1e-5F ? 0 : 1;
  EXPECT_LE(differing, 4U);
  EXPECT_EQ(on_gpu.rounds.front().bytes_up, on_cpu.rounds.front().bytes_up);
}

TEST(UnfitKernels, LeaveTheCompressionToTheCpu) {
  const std::map<std::string, std::string> keys{
      {"compression.up", "top_k"}, {"run.rounds", "2"}, {"client.local_steps", "2"}, {"run.device", "cuda"}};
  fibres::refuse_kernels(true);
  testing::internal::CaptureStdout();
  const Outcome by_cpu = simulate(keys, 2);
  EXPECT_THAT(testing::internal::GetCapturedStdout(),
              testing::AllOf(testing::HasSubstr("kernels cannot run on cuda:0"),
                             testing::HasSubstr("operators serve")));
  EXPECT_THAT(fibres::record().launched, testing::IsEmpty());
  fibres::refuse_kernels(false);
  const Outcome by_kernels = simulate(keys, 2);
  EXPECT_THAT(fibres::record().launched, testing::Not(testing::IsEmpty()));
  EXPECT_EQ(by_cpu.model, by_kernels.model);
}

INSTANTIATE_TEST_SUITE_P(Methods, TrainerAndKernels,
                         testing::Values("int8", "top_k", "dgc", "qsgd", "powersgd"),
                         [](const auto& test) { return test.param; });

}  // namespace
}  // namespace gossamer
