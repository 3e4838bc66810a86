// The descriptions, which need no libtorch, against the factories.
#include "client/descriptions.h"

#include <gtest/gtest.h>

#include "client/attacks/attack.h"
#include "models/descriptions.h"
#include "models/losses.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

TEST(Descriptions, EveryMethodHasItsFactory) {
  const auto schema = full_schema();
  EXPECT_EQ(datasets().names(), schema->find("data.dataset")->choices);
  EXPECT_EQ(models().names(), schema->find("model.name")->choices);
  EXPECT_EQ(algorithms().names(), schema->find("algorithm.name")->choices);
  EXPECT_EQ(attacks().names(), schema->find("attack.name")->choices);
  for (const std::string& name : loss_names()) EXPECT_NO_THROW(find_loss(name)) << name;
}

TEST(Descriptions, EveryAlgorithmHasTheRulesOfItsName) {
  for (const AlgorithmRules& rules : algorithm_rules()) {
    const auto algorithm = algorithms().make(testing::configured({{"algorithm.name", rules.info.name}}));
    EXPECT_EQ(algorithm->traits().keeps_partial_work, rules.traits.keeps_partial_work) << rules.info.name;
  }
}

TEST(Descriptions, AttacksEstimateAsDescribed) {
  for (const std::string& name : attacks().names()) {
    const auto attack = attacks().make(testing::configured({{"attack.name", name}}));
    EXPECT_EQ(attack && attack->estimates(), attack_estimates(name)) << name;
  }
}

}  // namespace
}  // namespace gossamer
