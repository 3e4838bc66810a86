// run.device = cuda, as far as a configuration says whether it can be.
#include <gmock/gmock.h>

#include <cstdlib>

#include "client/descriptions.h"
#include "tests/simulation/simulated.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using DeviceKeys = std::map<std::string, std::string>;

std::string refusal_on_cuda(DeviceKeys keys) {
  keys["run.device"] = "cuda";
  return refusal_of(keys);
}

TEST(RunDevice, TakesTheAlgorithmsThatItNamesAndNoOthers) {
  const std::string refusal = refusal_on_cuda({{"algorithm.name", "easgd"}});
  const std::string named = refusal.substr(refusal.find(" use "));
  for (const std::string& name : algorithms().names()) {
    Options options(full_schema());
    options.set("algorithm.name", name);
    const bool there = algorithms().make(options)->traits().trains_on_device;
    EXPECT_EQ(named.find(' ' + name) != std::string::npos, there) << name << " in" << named;
    EXPECT_EQ(full_schema()->find("run.device")->help.find(name) != std::string::npos, there) << name;
  }
  EXPECT_EQ(refusal_on_cuda({{"algorithm.name", "fedavg"}}), "");
  EXPECT_EQ(refusal_on_cuda({{"algorithm.name", "fedbuff"}, {"sync.mode", "buffered"}}), "");
}

TEST(RunDevice, RefusesWhatIsDoneOnTheProcessorOnly) {
  EXPECT_THAT(refusal_on_cuda({{"client.optimizer", "adam"}}), HasSubstr("client.optimizer = sgd"));
  EXPECT_THAT(refusal_on_cuda({{"model.file", "model.pt"}}), HasSubstr("model.name"));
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
  EXPECT_THAT(refusal_of({{"run.device", "cuda:3"}, {"model.file", "model.pt"}}), HasSubstr("model.name"));
  for (const char* const typo : {"gpu", "cuda:", "cuda:-1", "cuda:1x", "cuda0", "cpu:0", ""})
    EXPECT_THAT(refusal_of({{"run.device", typo}}), HasSubstr("expected cpu, cuda, or cuda:N")) << typo;
  EXPECT_EQ(choose_gpu(on_device("cuda:3"), 4), 3);
  EXPECT_THROW(choose_gpu(on_device("cuda:4"), 4), RunError);
  EXPECT_THROW(choose_gpu(on_device("cuda"), 0), RunError);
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
