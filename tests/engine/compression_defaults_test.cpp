#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "core/error.h"
#include "core/settings/ini.h"
#include "engine/rules/configuration_checks.h"
#include "peers/means/compressed_mean.h"
#include "tests/core/temporary_folder.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using testing::GivenKeys;

// Returns the resolved values of these settings, separated by spaces. Its config.ini must repeat the run.
std::string fitted(const char* method, GivenKeys keys, const std::vector<std::string>& names) {
  keys.insert(keys.begin(), {{"data.clients", "8"}, {"run.rounds", "100"}, {"compression.up", method}});
  const Options options = testing::resolved_for(RunsIn::simulation, keys);
  const TemporaryFolder folder;
  std::ofstream(folder / "config.ini") << options.to_ini();
  GivenKeys stored;
  for (const IniEntry& entry : read_ini((folder / "config.ini").string()))
    stored.emplace_back(entry.key, entry.value);
  const Options again = testing::resolved_for(RunsIn::simulation, stored);
  EXPECT_EQ(again.to_ini(), options.to_ini());
  EXPECT_EQ(again.digest(), options.digest());
  std::string values;
  for (const std::string& name : names) values += (values.empty() ? "" : " ") + options.raw(name);
  return values;
}

std::string dgc_of(GivenKeys keys) {
  keys.insert(keys.begin(), {"cohort.fraction", "1"});
  return fitted("dgc", keys,
                {"compression.dgc.density", "compression.dgc.values", "compression.dgc.warmup_rounds"});
}

TEST(CompressionDefaults, DgcCountsTheMessagesOfAClient) {
  EXPECT_EQ(dgc_of({}), "0.05 signs 0");
  EXPECT_EQ(dgc_of({{"cohort.fraction", "0.5"}}), "0.1 signs 0");
  EXPECT_EQ(dgc_of({{"sync.mode", "ssp"}}), "0.05 signs 0");
  EXPECT_EQ(dgc_of({{"sync.mode", "async"}, {"run.rounds", "800"}}), "0.05 signs 0");
  EXPECT_EQ(dgc_of({{"sync.mode", "buffered"}, {"sync.buffer", "4"}}), "0.1 signs 0");
  EXPECT_EQ(dgc_of({{"topology.name", "ring"}}), "0.05 signs 0");
  EXPECT_EQ(dgc_of({{"topology.name", "gossip"}, {"topology.graph", "complete"}}), "0.1 signs 0");
  EXPECT_EQ(dgc_of({{"topology.name", "gossip"},
                    {"topology.graph", "exponential"},
                    {"sync.mode", "async"},
                    {"run.rounds", "200"}}),
            "0.125 signs 0");
  EXPECT_EQ(dgc_of({{"run.rounds", "0"}}), "0.25 signs 0");
  EXPECT_EQ(dgc_of({{"run.rounds", "2000"}}), "0.0025 floats 0");
}

TEST(CompressionDefaults, DgcKeepsThePapersMethodInLongRunsAndWhatIsGiven) {
  EXPECT_EQ(dgc_of({{"run.rounds", "5000"}}), "0.001 floats 4");
  EXPECT_EQ(dgc_of({{"compression.dgc.density", "0.001"}}), "0.001 floats 4");
  EXPECT_EQ(dgc_of({{"compression.dgc.density", "0.1"}}), "0.1 floats 4");
  EXPECT_EQ(dgc_of({{"compression.dgc.warmup_rounds", "4"}, {"compression.dgc.values", "floats"}}),
            "0.05 floats 4");
  EXPECT_EQ(dgc_of({{"compression.momentum_correction", "on"}}), "0.05 floats 0");
  EXPECT_THROW(dgc_of({{"compression.momentum_correction", "on"}, {"compression.dgc.values", "signs"}}),
               ConfigError);
  Options of_unknown_length = testing::configured({{"data.clients", "4"}, {"compression.up", "dgc"}});
  resolve_data_parallel(of_unknown_length);
  EXPECT_EQ(of_unknown_length.raw("compression.dgc.density"), "0.001");
}

TEST(CompressionDefaults, DgcAddsNoMomentumUnasked) {
  const auto correction = [](GivenKeys keys) {
    keys.insert(keys.begin(), {{"run.rounds", "100000"}, {"client.local_steps", "1"}});
    return fitted("dgc", keys, {"compression.momentum_correction"});
  };
  EXPECT_EQ(correction({}), "off");
  EXPECT_EQ(correction({{"compression.momentum_correction", "on"}}), "on");
  EXPECT_EQ(correction({{"server.optimizer", "momentum"}, {"compression.momentum", "0.5"}}), "auto");
  for (const GivenKeys& keys : std::vector<GivenKeys>{{{"client.momentum", "0.9"}},
                                                      {{"client.optimizer", "adam"}},
                                                      {{"server.optimizer", "momentum"}},
                                                      {{"server.optimizer", "yogi"}},
                                                      {{"client.local_steps", "2"}},
                                                      {{"run.rounds", "100"}}})
    EXPECT_EQ(correction(keys), "off") << keys[0].first;
}

TEST(CompressionDefaults, OneRuleFitsEverySparsifier) {
  for (const auto& [method, least] : std::vector<std::pair<std::string, std::string>>{{"top_k", "0.01"},
                                                                                      {"adacomp", "0.01"},
                                                                                      {"dgc", "0.001"},
                                                                                      {"random_k", "0.1"},
                                                                                      {"random_mask", "0.1"},
                                                                                      {"wangni", "0.1"}}) {
    const std::string key = "compression." + method + ".density";
    const auto density = [&](const GivenKeys& keys) { return fitted(method.c_str(), keys, {key}); };
    EXPECT_EQ(density({{"run.rounds", "25"}}), "0.2") << method;
    EXPECT_EQ(density({{"run.rounds", "50"}, {"cohort.size", "4"}}), "0.2") << method;
    EXPECT_EQ(density({{"run.rounds", "10000"}}), least) << method;
    EXPECT_EQ(density({{"run.rounds", "25"}, {key, least}}), least) << method;
  }
}

TEST(CompressionDefaults, Int8KeepsAResidualOfGradients) {
  const auto feedback = [](const GivenKeys& keys) {
    return fitted("int8", keys, {"compression.error_feedback"});
  };
  EXPECT_EQ(feedback({}), "auto");
  EXPECT_EQ(feedback({{"algorithm.name", "sync_sgd"}}), "on");
  EXPECT_EQ(feedback({{"algorithm.name", "sync_sgd"}, {"compression.error_feedback", "off"}}), "off");
}

TEST(CompressionDefaults, Fp16KeepsGradientsOfAnySize) {
  const Options options =
      testing::resolved_for(RunsIn::simulation, {{"algorithm.name", "sync_sgd"}, {"compression.up", "fp16"}});
  const ParameterLayout layout(
      {{"tiny", {1024}, 0, 0, TensorRole::parameter}, {"huge", {1024}, 0, 0, TensorRole::parameter}});
  const auto method = up_compressors().make(options, layout);
  FloatBuffer values(layout.size()), got(layout.size());
  for (std::size_t i = 0; i < values.size(); ++i)
    values[i] = static_cast<float>(i + 1) * (i < 1024 ? 1e-14F : -1e9F);
  Rng rng(1, Purpose::test);
  ASSERT_TRUE(method->decompress(method->compress(SharedFloats::of(values), {}, {}, rng), got).ok());
  for (std::size_t i = 0; i < values.size(); ++i) ASSERT_NEAR(got[i] / values[i], 1, 0x1p-11) << i;
}

TEST(CompressionDefaults, AutoTriesEdenAndSecureSumsRefuseIt) {
  EXPECT_EQ(fitted("auto", {}, {"compression.auto.eden"}), "true");
  EXPECT_THROW(fitted("eden", {{"privacy.secure_aggregation", "bonawitz"}}, {}), ConfigError);
}

TEST(CompressionDefaults, AnAllReduceFitsTheMethodAndTheNumberOfPeers) {
  const auto form = [](const char* method, GivenKeys keys) {
    keys.insert(keys.begin(), {{"topology.name", "ring"},
                               {"data.clients", "16"},
                               {"run.rounds", "100"},
                               {"compression.up", method}});
    const Options options = testing::resolved_for(RunsIn::simulation, keys);
    const ParameterLayout layout({{"weight", {300, 300}, 0, 0, TensorRole::parameter},
                                  {"head", {100, 100}, 0, 0, TensorRole::parameter}});
    const auto peers = static_cast<int>(options.integer("data.clients"));
    return form_of_compressed_mean(options, layout, *topologies().make(options), peers);
  };
  EXPECT_EQ(fitted("dgc", {{"topology.name", "ring"}}, {"compression.all_reduce"}), "fitted");
  EXPECT_EQ(form("dgc", {}), MeanForm::gather);
  EXPECT_EQ(form("top_k", {}), MeanForm::gather);
  EXPECT_EQ(form("dgc", {{"data.clients", "128"}}), MeanForm::reduce_scatter);
  EXPECT_EQ(form("dgc", {{"data.clients", "128"}, {"run.rounds", "5000"}}), MeanForm::gather);
  EXPECT_EQ(form("dgc", {{"compression.skip", "head"}}), MeanForm::reduce_scatter);
  EXPECT_EQ(form("dgc", {{"compression.all_reduce", "auto"}}), MeanForm::reduce_scatter);
  EXPECT_EQ(form("one_bit", {}), MeanForm::reduce_scatter);
  EXPECT_EQ(form("eden", {}), MeanForm::stripes);
  EXPECT_EQ(form("eden", {{"data.clients", "3"}, {"compression.all_reduce", "auto"}}), MeanForm::stripes);
  EXPECT_EQ(form("eden", {{"data.clients", "2"}}), MeanForm::gather);
  EXPECT_EQ(form("random_k", {}), MeanForm::gather);
  EXPECT_EQ(form("random_k", {{"data.clients", "32"}}), MeanForm::plain);
  EXPECT_EQ(form("powersgd", {{"data.clients", "4"}}), MeanForm::gather);
  EXPECT_EQ(form("powersgd", {{"data.clients", "64"}}), MeanForm::shared_factors);

  const auto of_gradients = [&](const char* method, GivenKeys keys) {
    keys.emplace_back("algorithm.name", "sync_sgd");
    return form(method, keys);
  };
  for (const char* method : {"eden", "one_bit", "terngrad", "dgc"}) {
    EXPECT_EQ(of_gradients(method, {{"data.clients", "64"}}), MeanForm::stripes) << method;
    EXPECT_EQ(of_gradients(method, {{"data.clients", "2"}}), MeanForm::gather) << method;
  }
  EXPECT_EQ(of_gradients("dgc", {{"run.rounds", "3000"}}), MeanForm::gather);
  EXPECT_EQ(of_gradients("int8", {}), MeanForm::reduce_scatter);
  EXPECT_EQ(of_gradients("one_bit", {{"topology.name", "reduction_tree"}}), MeanForm::reduce_scatter);
  EXPECT_EQ(of_gradients("powersgd", {{"data.clients", "2"}}), MeanForm::shared_factors);
}

TEST(CompressionDefaults, DgcCountsTheStepsOfSyncSgdAndCorrectsItsMomentum) {
  const auto of_steps = [](GivenKeys keys) {
    keys.insert(keys.begin(), {{"algorithm.name", "sync_sgd"}, {"topology.name", "ring"}});
    return fitted("dgc", keys,
                  {"compression.dgc.density", "compression.dgc.values", "compression.momentum_correction"});
  };
  EXPECT_EQ(of_steps({{"client.momentum", "0.9"}}), "0.03 signs auto");
  EXPECT_EQ(of_steps({{"client.momentum", "0.9"}, {"client.clip_gradients", "1"}}), "0.03 signs off");
  EXPECT_EQ(of_steps({{"client.optimizer", "adam"}, {"client.local_steps", "1"}}), "0.25 signs off");
  EXPECT_EQ(of_steps({{"run.rounds", "100000"}, {"client.local_steps", "1"}}), "0.001 floats off");
}

TEST(CompressionDefaults, GossipRoundsTernaryDifferencesToTheNearest) {
  const auto sent = [](GivenKeys keys) {
    keys.insert(keys.begin(),
                {{"topology.name", "gossip"}, {"compression.up", "terngrad"}, {"compression.min_size", "0"}});
    const ParameterLayout layout({{"weight", {6}, 0, 0, TensorRole::parameter}});
    const auto method = down_compressors().make(testing::resolved_for(RunsIn::simulation, keys), layout);
    FloatBuffer values{1, -5, 3, 0, -1, 4};
    Rng rng(1, Purpose::test);
    EXPECT_TRUE(method->decompress(method->compress(SharedFloats::of(values), {}, {}, rng), values).ok());
    return values;
  };
  const FloatBuffer nearest{0, -4, 4, 0, 0, 4};
  EXPECT_EQ(sent({}), nearest);
  EXPECT_NE(sent({{"topology.gossip.consensus_step", "0.5"}}), nearest);
}

TEST(CompressionDefaults, OneBitHasScalesByRowAndColumnForGradients) {
  const auto scales = [](const GivenKeys& keys) {
    return fitted("one_bit", keys, {"compression.one_bit.scales", "compression.one_bit.block"});
  };
  EXPECT_EQ(scales({{"algorithm.name", "sync_sgd"}, {"topology.name", "ring"}}), "matrix 256");
  EXPECT_EQ(scales({{"algorithm.name", "fedsgd"}}), "matrix 256");
  EXPECT_EQ(scales({{"algorithm.name", "fedsgd"}, {"compression.one_bit.block", "8192"}}), "blocks 8192");
  EXPECT_EQ(scales({{"client.local_steps", "2"}}), "blocks 8192");
}

TEST(CompressionDefaults, GossipTrainsFromWhatIsSharedUnlessItsStepIsGiven) {
  const auto start = [](const char* method, GivenKeys keys) {
    keys.emplace_back("topology.name", "gossip");
    return fitted(method, keys, {"topology.gossip.trains_from"});
  };
  for (const char* mode : {"bsp", "ssp", "async"})
    EXPECT_EQ(start("terngrad", {{"sync.mode", mode}}), "shared");
  EXPECT_EQ(start("one_bit", {{"topology.gossip.consensus_step", "0.7"}}), "own");
  EXPECT_EQ(start("int8", {}), "own");
  EXPECT_THROW(start("int8", {{"topology.gossip.trains_from", "shared"}}), ConfigError);
}

TEST(CompressionDefaults, SparseGossipTakesSmallerStepsWithMoreNeighbours) {
  const auto chosen = [](const char* method, GivenKeys keys) {
    keys.emplace_back("topology.name", "gossip");
    return fitted(method, keys, {"topology.graph", "topology.gossip.consensus_step"});
  };
  EXPECT_EQ(chosen("top_k", {}), "exponential 0.2");
  EXPECT_EQ(chosen("top_k", {{"run.rounds", "1000"}}), "exponential 0.02");
  EXPECT_EQ(chosen("top_k", {{"run.rounds", "1000"}, {"topology.graph", "ring"}}), "ring 0.05");
  EXPECT_EQ(chosen("one_bit", {}), "exponential 0.7");
}

TEST(CompressionDefaults, GossipTakesTheLargestStepThatShrinksEdensNoise) {
  const auto chosen = [](const char* bits) {
    return fitted("eden", {{"topology.name", "gossip"}, {"compression.eden.bits", bits}},
                  {"topology.gossip.consensus_step"});
  };
  EXPECT_EQ(chosen("1"), "0.2");
  EXPECT_EQ(chosen("2"), "1");
  EXPECT_EQ(chosen("4"), "1");
}

TEST(BufferedRate, IsTheBuffersShareOfTheCohort) {
  const auto rate = [](GivenKeys keys) {
    keys.insert(keys.begin(), {{"sync.mode", "buffered"}, {"sync.buffer", "2"}, {"cohort.fraction", "1"}});
    return fitted("none", keys, {"server.lr"});
  };
  EXPECT_EQ(rate({}), "0.25");
  EXPECT_EQ(rate({{"server.lr", "1"}}), "1");
  EXPECT_EQ(rate({{"client.momentum", "0.9"}, {"client.optimizer_state", "keep"}}), "0.25");
  EXPECT_EQ(rate({{"client.optimizer", "adam"}}), "0.25");
  EXPECT_EQ(rate({{"sync.buffer", "8"}}), "1");
  EXPECT_EQ(rate({{"sync.correction", "mixing"}}), "1");
  EXPECT_EQ(rate({{"server.optimizer", "momentum"}}), "0.025");
  EXPECT_EQ(rate({{"server.optimizer", "momentum"}, {"server.momentum.beta", "0.5"}}), "0.125");
  EXPECT_EQ(rate({{"server.optimizer", "momentum"}, {"sync.buffer", "16"}}), "0.2");
  EXPECT_EQ(rate({{"server.optimizer", "adam"}, {"sync.buffer", "4"}}), "0.005");
  EXPECT_EQ(rate({{"server.optimizer", "adagrad"}, {"sync.buffer", "4"}}), "0.07071068");
  EXPECT_EQ(rate({{"server.optimizer", "adam"}, {"sync.buffer", "100"}}), "0.01");
}

}  // namespace
}  // namespace gossamer
