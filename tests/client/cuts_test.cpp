#include "models/stages/cuts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/error.h"
#include "models/networks/networks.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StrEq;
using ::testing::ThrowsMessage;

ModelOutline outline_named(const std::string& name) {
  const Options none(std::make_shared<OptionSchema>());
  return outline_of(describe_named(name, none, {FeatureKind::pixels, {1, 28, 28}}), "model.name = " + name);
}

TEST(Cuts, AreNamedAfterTheBlockInFront) {
  const ModelOutline lenet = outline_named("lenet");
  const std::vector<BlockRange> stages = cut_at(lenet, "cuts", "conv2, fc1");
  EXPECT_THAT(stages, ElementsAre(BlockRange{0, 2}, BlockRange{2, 3}, BlockRange{3, 5}));
  EXPECT_EQ(cut_names(lenet, stages), "conv2,fc1");
  EXPECT_THAT(lenet.blocks[1].output, ElementsAre(16, 4, 4));
  EXPECT_EQ(lenet.blocks[1].multiplications, 16 * 8 * 8 * 6 * 5 * 5);
}

TEST(Cuts, ARefusalListsThePossibleOnes) {
  const ModelOutline cnn = outline_named("cnn");
  for (const auto& [cuts, reason] : {std::pair{"fc2", "fc2 is the last layer"},
                                     {"fc1,conv1", "conv1 is repeated or out of order"},
                                     {"fc1,fc1", "fc1 is repeated or out of order"},
                                     {"fc1,", "no layer is named ''"}}) {
    const std::string given = cuts;
    EXPECT_THAT([&] { cut_at(cnn, "cuts", given); },
                ThrowsMessage<ConfigError>(StrEq("cuts = " + given + ": " + reason +
                                                 "; model.name = cnn can be cut behind conv1, conv2, fc1")));
  }
  check_stage_count(cnn, "stages", 4);
  EXPECT_THAT(
      [&] { check_stage_count(cnn, "stages", 5); },
      ThrowsMessage<ConfigError>(StrEq(
          "stages = 5: expected at most 4, since model.name = cnn can be cut behind conv1, conv2, fc1")));
  EXPECT_THAT([] { cut_at(outline_named("resnet18"), "cuts", "layer2.0.bn1"); },
              ThrowsMessage<ConfigError>(HasSubstr("layer2.0.bn1 is inside the block layer2.0; ")));
}

TEST(Cuts, AreChosenForTheSlowestStageOrLink) {
  ModelOutline lenet = outline_named("lenet");
  const auto chosen = [&](std::int64_t stages, const CutCosts& costs) {
    return cut_names(lenet, choose_cuts(lenet, stages, costs));
  };
  const std::vector<double> seconds{4, 2, 1, 1, 0.5};
  EXPECT_EQ(chosen(2, {seconds}), "conv1");
  EXPECT_EQ(chosen(5, {seconds}), "conv1,conv2,fc1,fc2");
  // 3,456 bytes follow conv1, 1,024 conv2, and 480 fc1.
  EXPECT_EQ(chosen(2, {seconds, 1, {400}}), "conv2");
  EXPECT_EQ(chosen(2, {seconds, 4, {400}}), "fc1");
  EXPECT_EQ(chosen(2, {seconds, 1, {}, {3, 1}}), "fc1");
  // The first stage is the slowest in any case, so the others share the weights: fc1 has most of them.
  EXPECT_EQ(chosen(3, {{9, 1, 1, 1, 1}}), "conv1,fc1");
  lenet.blocks[0].no_cut_behind = "tied";
  EXPECT_EQ(chosen(2, {seconds}), "conv2");
}

}  // namespace
}  // namespace gossamer
