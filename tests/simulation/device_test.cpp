// run.device = cuda, as far as a configuration says whether it can be.
#include <gmock/gmock.h>

#include <cstdlib>

#include "gpu/choice.h"
#include "tests/simulation/simulated.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using DeviceKeys = std::map<std::string, std::string>;

std::string refusal_on_cuda(DeviceKeys keys) {
  keys["run.device"] = "cuda";
  return refusal_of(keys);
}

TEST(RunDevice, TakesAnyAlgorithmAndOptimizer) {
  EXPECT_EQ(refusal_on_cuda({{"algorithm.name", "easgd"}}), "");
  EXPECT_EQ(refusal_on_cuda({{"client.optimizer", "adam"}}), "");
  EXPECT_EQ(refusal_on_cuda({{"algorithm.name", "fedbuff"}, {"sync.mode", "buffered"}}), "");
}

TEST(RunDevice, RefusesWhatIsDoneOnTheProcessorOnly) {
  for (const DeviceKeys& keys : {DeviceKeys{{"pipeline.stages", "2"}, {"model.name", "mlp"}},
                                 DeviceKeys{{"split.cut", "1"}, {"model.name", "mlp"}},
                                 DeviceKeys{{"quantization.method", "aware"}}})
    EXPECT_THAT(refusal_on_cuda(keys), HasSubstr("run.device")) << keys.rbegin()->first;
  EXPECT_THAT(refusal_on_cuda({{"privacy.mechanism", "gaussian"},
                               {"privacy.placement", "example"},
                               {"privacy.clip_norm", "1"},
                               {"privacy.noise_multiplier", "1"},
                               {"privacy.insecure_seed", "7"},
                               {"privacy.sampling_rate", "0.1"},
                               {"run.rounds", "3"}}),
              HasSubstr("run.device = cpu"));
}

Options on_device(const std::string& device) {
  Options options(full_schema());
  options.set("run.device", device);
  return options;
}

TEST(RunDevice, NamesAGpuOrIsRefused) {
  EXPECT_EQ(refusal_of({{"run.device", "cuda:3"}}), "");
  for (const char* const typo : {"gpu", "cuda:", "cuda:-1", "cuda:1x", "cuda0", "cpu:0", ""})
    EXPECT_THAT(refusal_of({{"run.device", typo}}), HasSubstr("expected cpu, cuda, or cuda:N")) << typo;
  EXPECT_EQ(choose_gpu(on_device("cuda:3"), 4), 3);
  EXPECT_THROW(choose_gpu(on_device("cuda:4"), 4), RunError);
  EXPECT_THROW(choose_gpu(on_device("cuda"), 0), RunError);
}

TEST(RunDevice, HasFewTrainersAndNeverMoreThanClients) {
  Options options = on_device("cuda");
  EXPECT_LE(trainer_threads(options), 2);
  options.set("run.threads", "64");
  options.set("data.clients", "4");
  EXPECT_EQ(trainer_threads(options), 4);
}

TEST(RunDevice, ProcessesOfOneHostTakeItsGpusInTurn) {
  const auto forget_ranks = [] {
    for (const char* const name : {"OMPI_COMM_WORLD_LOCAL_RANK", "LOCAL_RANK", "SLURM_LOCALID"})
      unsetenv(name);
  };
  forget_ranks();
  Options options = on_device("cuda");
  EXPECT_EQ(choose_gpu(options, 4), 0);
  setenv("SLURM_LOCALID", "1", 1);
  EXPECT_EQ(choose_gpu(options, 4), 1);
  options.set("client.id", "6");
  EXPECT_EQ(choose_gpu(options, 4), 2);
  setenv("OMPI_COMM_WORLD_LOCAL_RANK", "3", 1);
  EXPECT_EQ(choose_gpu(options, 4), 3);
  EXPECT_EQ(choose_gpu(options, 1), 0);
  EXPECT_EQ(choose_gpu(on_device("cuda:1"), 4), 1);
  forget_ranks();
}

}  // namespace
}  // namespace gossamer
