#include "client/trainers/client_training.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <stdexcept>

#include "client/trainers/federated_model.h"
#include "support.h"

namespace gossamer {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using testing::make_options;
using testing::MemorySet;
using ::testing::Not;
using testing::patterns;
using testing::Quadratic;
using Keys = std::vector<std::pair<std::string, std::string>>;
using Examples = std::shared_ptr<const ExampleSet>;

const std::vector<std::int64_t> kSmall{1, 8, 8};  // resnet18 ends in maps of one pixel

Result<Update> update_of(const Keys& keys, const Examples& examples) {
  const Options options = make_options(keys);
  auto model = make_federated_model(options, examples->shape());
  const std::vector<float> global(model->values().begin(), model->values().end());
  ClientTraining training(options, algorithms().make(options)->make_trainer(options, std::move(model)));
  TrainingState state;
  return training.attempt(global, {3, 7, examples, &state});
}

std::string fault_of(const Keys& keys, const Examples& examples) {
  const auto update = update_of(keys, examples);
  return update ? "" : update.fault().reason;
}

class EveryAlgorithm : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(Algorithms, EveryAlgorithm, ::testing::ValuesIn([] {
                           std::vector<std::string> names = algorithms().names();
                           std::erase(names, "sync_sgd");  // its peers have an exchange (sync_sgd_test.cpp)
                           std::erase(names, "lbfgs");     // both refuse batch norm
                           std::erase(names, "conjugate_gradient");
                           return names;
                         }()),
                         [](const auto& test) { return test.param; });

TEST_P(EveryAlgorithm, TrainsBatchNormWithALastBatchOfOne) {
  const Keys keys{{"algorithm.name", GetParam()}, {"model.name", "resnet18"}, {"client.lr", "0.01"}};
  Keys pairs = keys;
  if (GetParam() != "fedsgd") pairs.emplace_back("client.batch_size", "2");
  if (make_options(keys).integer("client.local_steps") > 3) pairs.emplace_back("client.local_steps", "3");
  for (const std::int64_t examples : {3, 5}) {
    const auto update = update_of(pairs, patterns(examples, 1, kSmall));
    ASSERT_TRUE(update) << update.fault().reason;
    EXPECT_TRUE(std::ranges::all_of(update.value().values, [](float x) { return std::isfinite(x); }));
  }
  const auto alone = update_of(keys, patterns(1, 1, kSmall));
  ASSERT_TRUE(alone) << alone.fault().reason;
  EXPECT_EQ(alone.value().info.samples, 0);
  EXPECT_TRUE(std::ranges::all_of(alone.value().values, [](float x) { return x == 0; }));
}

TEST(ClientTraining, RefusesBatchesOfOneBeforeTheRun) {
  const Options options = make_options({{"model.name", "resnet18"}, {"client.batch_size", "1"}});
  const auto make = [&](std::int64_t extent) {
    return algorithms().make(options)->make_trainer(
        options, make_model(options, patterns(1, 1, {1, extent, extent})->shape()));
  };
  EXPECT_THROW(make(8), ConfigError);
  EXPECT_NO_THROW(make(16));
}

TEST(ClientTraining, SaysThatItDiverged) {
  const Keys far{{"model.name", "mlp"}, {"client.lr", "1e20"}};
  EXPECT_EQ(
      fault_of(far, patterns(30, 1)),
      "client 3, round 7: training diverged: the loss is not finite; a lower client.lr or scaled features "
      "may help");
  EXPECT_EQ(update_of(far, patterns(30, 1)).fault().code, FailureCode::diverged);
  // One step, whose loss was finite before it.
  const Examples huge =
      std::make_shared<MemorySet>(ExampleShape{FeatureKind::reals, {2}, 1, 2},
                                  std::vector<float>{3e37F, -3e37F}, std::vector<std::int64_t>{0});
  EXPECT_THAT(fault_of({{"model.name", "logistic"}, {"client.lr", "1e20"}}, huge),
              HasSubstr("training diverged"));
}

// Its model expects two features, and there is one.
Result<Update> update_of_failing(const Keys& keys) {
  const Options options = make_options(keys);
  ClientTraining training(options,
                          algorithms().make(options)->make_trainer(options, std::make_unique<Quadratic>(0)));
  const float global = 0;
  return training.attempt({&global, 1}, {3, 7, patterns(5, 1, {1}), nullptr});
}

TEST(ClientTraining, AnErrorOfLibtorchIsOneLine) {
  const auto update = update_of_failing({});
  ASSERT_FALSE(update);
  EXPECT_THAT(update.fault().reason,
              AllOf(HasSubstr("client 3, round 7: select(): index 1 out of range"), Not(HasSubstr("\n"))));
}

class Ending final : public LocalTrainer {
 public:
  Update train(std::span<const float>, const TrainTask&) override { throw WorkCalledOff(); }
  void go_on(const TrainTask&) override { throw std::runtime_error("first line\nsecond line"); }
};

TEST(ClientTraining, WhatEndsTheWorkOfAllPasses) {
  ClientTraining training(make_options(), std::make_unique<Ending>());
  const TrainTask task{3, 7, patterns(1, 1), nullptr};
  EXPECT_THROW(static_cast<void>(training.attempt({}, task)), WorkCalledOff);
  const auto fault = training.go_on(task);
  ASSERT_TRUE(fault);
  EXPECT_EQ(fault->reason, "client 3, round 7: first line");
}

}  // namespace
}  // namespace gossamer
