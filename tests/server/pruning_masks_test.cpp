// Schedules, the choice of masks, and their bytes.
#include <gmock/gmock.h>

#include <algorithm>

#include "compression/pruning/mask_code.h"
#include "compression/pruning/packing.h"
#include "compression/structured_updates.h"
#include "core/error.h"
#include "core/settings/pruning_plan.h"
#include "server/pruning/mask_choice.h"
#include "tests/server/pruning_support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

std::shared_ptr<const Parameters> lenet_for_mnist() {
  return random_layers({{"conv1", {6, 1, 5, 5}},
                        {"conv2", {16, 6, 5, 5}},
                        {"fc1", {120, 256}},
                        {"fc2", {84, 120}},
                        {"fc3", {10, 84}}});
}

Mask::Flags cut_flags(const PruningKeys& keys, const Parameters& model, double sparsity,
                      Mask::Flags flags = {}) {
  flags.resize(model.values.size(), 1);
  make_mask_selector(pruning_options(keys), *model.layout)->prune_to_sparsity(model.values, sparsity, flags);
  return flags;
}

Parameters with_values(const std::shared_ptr<const Parameters>& model, FloatBuffer values) {
  return {model->layout, std::move(values)};
}

TEST(PruningSchedule, IsTheCubicOfZhuAndGupta) {
  const PruningPlan plan = pruning_plan(pruning_options({{"pruning.method", "magnitude"},
                                                         {"pruning.sparsity", "0.9"},
                                                         {"pruning.start_round", "10"},
                                                         {"pruning.end_round", "18"},
                                                         {"pruning.cuts", "4"}}));
  const std::map<Round, double> expected{{0, 0},       {11, 0},         {12, 0.5203125}, {13, 0.5203125},
                                         {14, 0.7875}, {16, 0.8859375}, {18, 0.9},       {99, 0.9}};
  for (const auto& [round, sparsity] : expected) EXPECT_NEAR(plan.sparsity_after(round), sparsity, 1e-15);
}

TEST(PruningSchedule, EndsWithinAnyRunAndStaysIfTheRunIsExtended) {
  for (const Round rounds : {1, 2, 3, 10, 300}) {
    Options options =
        pruning_options({{"pruning.method", "filters"}, {"run.rounds", std::to_string(rounds)}});
    const PruningPlan plan = pruning_plan(options);
    EXPECT_EQ(plan.sparsity_after(0), 0);
    EXPECT_EQ(plan.sparsity_after(rounds), 0.5);
    const std::uint64_t digest = options.digest();
    options.set("run.rounds", "1000");
    resolve(options, RunsIn::simulation);
    EXPECT_EQ(pruning_plan(options).end_round, plan.end_round);
    EXPECT_EQ(options.digest(), digest);
  }
}

TEST(MagnitudePruning, KeepsTheLargestWeightsOfEachLayerOrOfAll) {
  const Parameters model = with_values(random_layers({{"fc1", {2, 2}}, {"fc2", {1, 4}}}),
                                       {9, -7, 6, -8, /*bias*/ 0, 0, 1, -4, 2, 3, /*bias*/ 0});
  EXPECT_THAT(cut_flags({{"pruning.method", "magnitude"}}, model, 0.5),
              ElementsAre(1, 0, 0, 1, 1, 1, 0, 1, 0, 1, 1));
  // The second layer keeps its largest weight in any case.
  EXPECT_THAT(cut_flags({{"pruning.method", "magnitude"}, {"pruning.magnitude.scope", "model"}}, model, 0.5),
              ElementsAre(1, 1, 0, 1, 1, 1, 0, 1, 0, 0, 1));
  EXPECT_THAT(cut_flags({{"pruning.method", "magnitude"}, {"pruning.skip", "fc1"}}, model, 0.7),
              ElementsAre(1, 1, 1, 1, 1, 1, 0, 1, 0, 0, 1));
}

TEST(MagnitudePruning, RevivesNothingAndCountsTiesExactly) {
  const Parameters model = with_values(random_layers({{"fc", {1, 6}}}), {0, 0, 0, 0, 0, 0, 0});
  EXPECT_THAT(cut_flags({{"pruning.method", "magnitude"}}, model, 0.5, {0, 1, 0, 1, 1, 1, 1}),
              ElementsAre(0, 1, 0, 1, 1, 0, 1));
}

TEST(FilterPruning, HalfOfLenetsFiltersLeave27180Parameters) {
  const auto model = lenet_for_mnist();
  ASSERT_EQ(model->values.size(), 44'426);
  const PruningKeys keys{{"pruning.method", "filters"}, {"model.name", "lenet"}, {"pruning.skip", "fc1,fc2"}};
  const Packing packing(*model->layout, std::make_shared<const Mask>(cut_flags(keys, *model, 0.5)));
  EXPECT_EQ(packing.layout()->size(), 27'180);
  EXPECT_THAT(packing.layout()->tensors()[2].shape, ElementsAre(8, 3 * 25));
  EXPECT_LT(packing.bytes().size(), 200);
}

TEST(FilterPruning, TakesTheSmallestSumWithItsBiasAndTheNextLayersInputs) {
  const Parameters model = with_values(random_layers({{"fc1", {2, 2}}, {"fc2", {2, 2}}}),
                                       {3, 0, -2, 2, /*bias*/ 9, 0, 9, 0, 9, 0, /*bias*/ 1, 1});
  EXPECT_THAT(cut_flags({{"pruning.method", "filters"}}, model, 0.5),
              ElementsAre(0, 0, 1, 1, 0, 1, 0, 1, 0, 1, 1, 1));
}

TEST(FilterPruning, TakesTheNormInsideAResidualBlockAndLeavesTheSums) {
  std::vector<TensorSpec> tensors;
  const auto add = [&](const std::string& name, std::vector<std::int64_t> shape, TensorRole role) {
    tensors.push_back({name, std::move(shape), 0, 0, role});
  };
  for (const std::string number : {"1", "2"}) {
    add("layer1.0.conv" + number + ".weight", {2, 2, 1, 1}, TensorRole::parameter);
    add("layer1.0.bn" + number + ".weight", {2}, TensorRole::parameter);
  }
  add("fc.weight", {1, 2}, TensorRole::parameter);
  add("layer1.0.bn1.running_var", {2}, TensorRole::buffer);
  add("layer1.0.bn2.running_var", {2}, TensorRole::buffer);
  const Parameters model{std::make_shared<const ParameterLayout>(tensors), FloatBuffer(18, 1.0F)};
  EXPECT_THAT(cut_flags({{"pruning.method", "filters"}, {"model.name", "resnet18"}}, model, 0.5),
              ElementsAre(1, 1, 0, 0, 1, 0, /*conv2*/ 1, 0, 1, 0, 1, 1, /*fc*/ 1, 1, 1, 0, 1, 1));
}

TEST(MaskCode, ReturnsEachMaskAndRefusesEveryShorterMessage) {
  const auto model = random_layers({{"fc1", {20, 30}}, {"fc2", {3, 20}}});
  for (const char* method : {"magnitude", "filters"}) {
    for (const double sparsity : {0.01, 0.3, 0.5, 0.9, 0.999}) {
      const Mask mask(cut_flags({{"pruning.method", method}}, *model, sparsity));
      ByteBuffer bytes = encode_mask(*model->layout, mask);
      EXPECT_EQ(decode_mask(*model->layout, bytes).value().flags(), mask.flags());
      for (std::size_t size = 0; size < bytes.size(); ++size)
        EXPECT_FALSE(decode_mask(*model->layout, std::span(bytes).first(size)));
      bytes.push_back(std::byte{0});
      EXPECT_FALSE(decode_mask(*model->layout, bytes));
    }
  }
}

TEST(PackedUpdates, AreRefusedUnderAnotherMaskOfTheSameSize) {
  const auto model = random_layers({{"fc", {1, 2}}});
  const auto under = [&](Mask::Flags flags) {
    return make_packed_compressor(pruning_options({}),
                                  Packing(*model->layout, std::make_shared<const Mask>(std::move(flags))));
  };
  Rng rng(1, Purpose::test);
  const Compressed sent = under({1, 0, 1})->compress({model, model->values}, {}, {}, rng);
  FloatBuffer values(3);
  EXPECT_FALSE(under({0, 1, 1})->decompress(sent, values));
  ASSERT_TRUE(under({1, 0, 1})->decompress(sent, values));
  EXPECT_THAT(values, ElementsAre(model->values[0], 0, model->values[2]));
}

TEST(StructuredUpdates, AreTheDenseOnesRestrictedToAFreshMask) {
  const auto model = random_layers({{"fc", {10, 40}}});
  const Options options =
      pruning_options({{"pruning.method", "structured_updates"}, {"pruning.sparsity", "0.75"}});
  const auto compressor = make_update_compressor(options, *model->layout);
  std::vector<int> times(model->values.size());
  for (std::uint64_t round = 0; round < 400; ++round) {
    Rng rng(1, Purpose::compression, 0, round);
    const Mask mask = RandomMasks(options, *model->layout).of(rng);
    const Compressed sent = compressor->compress({model, model->values}, {}, {}, rng);
    EXPECT_EQ(sent.payload.size(), 8 + (100 + 10) * sizeof(float));
    FloatBuffer received(times.size()), expected = model->values;
    ASSERT_TRUE(compressor->decompress(sent, received));
    mask.clear_outside(expected);
    EXPECT_EQ(received, expected);
    std::ranges::transform(times, mask.flags(), times.begin(), std::plus<>());
  }
  // Five deviations of a binomial count.
  for (const int count : std::span(times).first(400)) EXPECT_NEAR(count, 100, 44);
}

TEST(PruningRules, RefuseOtherFeaturesByName) {
  const std::vector<std::pair<PruningKeys, std::string>> cases{
      {{{"sync.mode", "async"}}, "sync.mode = async: pruning.method = magnitude"},
      {{{"topology.name", "tree"}}, "topology.name = tree: pruning.method"},
      {{{"topology.name", "ring"}, {"cohort.fraction", "1"}}, "topology.name = ring: pruning.method"},
      {{{"server.shards", "2"}}, "server.shards = 2: pruning.method"},
      {{{"sync.late", "finish"}}, "sync.late = finish: pruning.method"},
      {{{"compression.up", "powersgd"}}, "compression.up = powersgd: needs matrices"},
      {{{"pruning.start_round", "5"}, {"pruning.end_round", "4"}},
       "pruning.start_round = 5: expected at most"},
      {{{"pruning.method", "filters"}, {"model.name", "logistic"}}, "model.name = logistic: pruning.method"},
      {{{"pruning.method", "none"}, {"pruning.sparsity", "0.9"}}, "pruning.sparsity = 0.9: not used"},
      {{{"pruning.method", "structured_updates"}, {"compression.up", "top_k"}}, "top_k: keeps a residual"}};
  for (const auto& refused : cases) {
    PruningKeys keys = refused.first;
    keys.emplace("pruning.method", "magnitude");
    EXPECT_THAT([&] { pruning_options(keys); }, ThrowsMessage<ConfigError>(HasSubstr(refused.second)));
  }
  const PruningKeys typo{{"pruning.method", "magnitude"}, {"pruning.skip", "fc9"}};
  EXPECT_THAT([&] { cut_flags(typo, *lenet_for_mnist(), 0.5); },
              ThrowsMessage<ConfigError>(HasSubstr("fc9 names no trained weights")));
}

}  // namespace
}  // namespace gossamer
