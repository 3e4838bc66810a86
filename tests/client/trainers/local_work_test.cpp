// What changes a step: clipping, decay of weights alone, smoothed labels.
#include "client/trainers/local_work.h"

#include <gtest/gtest.h>
#include <torch/cuda.h>

#include <cmath>

#include "client/trainers/rules/training_checks.h"
#include "core/error.h"
#include "support.h"

namespace gossamer {
namespace {

using testing::make_options;
using testing::patterns;
using Keys = std::vector<std::pair<std::string, std::string>>;

// One step on all examples.
std::vector<float> step(Keys keys, const std::string& algorithm = "fedavg") {
  const auto examples = patterns(30, 8);
  keys.insert(keys.end(), {{"algorithm.name", algorithm},
                           {"client.batch_size", "0"},
                           {"client.local_steps", "1"},
                           {"client.lr", "0.5"}});
  if (std::ranges::find(keys, "model.name", &Keys::value_type::first) == keys.end())
    keys.emplace_back("model.name", "logistic");
  const Options options = make_options(keys);
  auto model = make_model(options, examples->shape());
  const std::vector<float> global(model->values().begin(), model->values().end());
  TrainingState state;
  const Update update = algorithms()
                            .make(options)
                            ->make_trainer(options, std::move(model))
                            ->train(global, {1, 1, examples, &state});
  return {update.values.begin(), update.values.end()};
}

double norm(const std::vector<float>& values) {
  double square = 0;
  for (const float x : values) square += static_cast<double>(x) * x;
  return std::sqrt(square);
}

TEST(GradientClipping, ScalesLongGradientsDown) {
  for (const char* model : {"logistic", "lenet"}) {
    const std::vector<float> free = step({{"model.name", model}});
    const double length = norm(free) / 0.5;
    const std::vector<float> clipped =
        step({{"model.name", model}, {"client.clip_gradients", std::to_string(length / 4)}});
    for (std::size_t i = 0; i < free.size(); ++i) ASSERT_NEAR(clipped[i], free[i] / 4, 1e-6);
    const std::vector<float> same =
        step({{"model.name", model}, {"client.clip_gradients", std::to_string(length * 2)}});
    for (std::size_t i = 0; i < free.size(); ++i) ASSERT_NEAR(same[i], free[i], 1e-6);
  }
}

TEST(WeightDecay, LeavesOutBiasesOnRequest) {
  constexpr std::size_t kWeights = 7840;
  for (const char* name : {"fedavg", "downpour"}) {
    const std::vector<float> free = step({}, name), all = step({{"client.weight_decay", "0.1"}}, name);
    const std::vector<float> weights =
        step({{"client.weight_decay", "0.1"}, {"client.decay_all", "false"}}, name);
    for (std::size_t i = 0; i < free.size(); ++i) {
      ASSERT_NEAR(weights[i], i < kWeights ? all[i] : free[i], 1e-6) << name << ' ' << i;
    }
    EXPECT_GT(std::abs(all[kWeights] - free[kWeights]), 1e-5F);
  }
}

// Two rounds of two steps, or one of four, on all examples.
TEST(OptimizerState, OutlivesARoundOnRequest) {
  const auto examples = patterns(30, 8);
  const auto train = [&](Keys keys, int rounds) {
    keys.insert(keys.end(), {{"model.name", "logistic"},
                             {"client.batch_size", "0"},
                             {"client.local_steps", std::to_string(4 / rounds)}});
    const Options options = make_options(keys);
    auto model = make_model(options, examples->shape());
    std::vector<float> global(model->values().begin(), model->values().end());
    const auto trainer = algorithms().make(options)->make_trainer(options, std::move(model));
    TrainingState state;
    for (Round round = 1; round <= rounds; ++round) {
      const Update update = trainer->train(global, {1, round, examples, &state});
      for (std::size_t i = 0; i < global.size(); ++i) global[i] += update.values[i];
    }
    return global;
  };
  const auto distance = [](const std::vector<float>& a, const std::vector<float>& b) {
    float worst = 0;
    for (std::size_t i = 0; i < a.size(); ++i) worst = std::max(worst, std::abs(a[i] - b[i]));
    return worst;
  };
  for (const Keys& optimizer :
       {Keys{{"client.momentum", "0.9"}},
        Keys{{"client.momentum", "0.9"}, {"algorithm.name", "fedprox"}, {"algorithm.fedprox.mu", "0"}},
        Keys{{"client.optimizer", "adam"}, {"client.lr", "0.01"}},
        Keys{{"client.optimizer", "adamw"},
             {"client.lr", "0.01"},
             {"client.weight_decay", "0.1"},
             {"client.decay_all", "false"}},
        Keys{{"client.optimizer", "adagrad"}},
        Keys{{"client.optimizer", "rmsprop"}, {"client.lr", "0.01"}}}) {
    Keys keeps = optimizer;
    keeps.emplace_back("client.optimizer_state", "keep");
    const auto whole = train(optimizer, 1);
    EXPECT_LT(distance(train(keeps, 2), whole), 1e-6F) << optimizer[0].second;
    EXPECT_GT(distance(train(optimizer, 2), whole), 1e-4F) << optimizer[0].second;
    EXPECT_TRUE(trainer_keeps_state(make_options(keeps)));
  }
  EXPECT_FALSE(trainer_keeps_state(make_options({{"client.optimizer_state", "keep"}})));
}

TEST(Gpu, IsRefusedInOneLineWhereThereIsNone) {
  if (torch::cuda::is_available()) GTEST_SKIP() << "there is one";
  const Options options = make_options({{"run.device", "cuda"}, {"model.name", "logistic"}});
  try {
    static_cast<void>(
        algorithms().make(options)->make_trainer(options, make_model(options, patterns(1, 1)->shape())));
    FAIL() << "not refused";
  } catch (const RunError& error) {
    EXPECT_EQ(std::string(error.what()),
              "run.device = cuda: this libtorch has no CUDA, or finds no GPU; use run.device = cpu");
  }
}

TEST(LabelSmoothing, IsForCrossEntropy) {
  const Options options = make_options({{"model.loss", "mse"}, {"model.label_smoothing", "0.1"}});
  EXPECT_THROW(make_model(options, patterns(1, 1)->shape()), ConfigError);
}

TEST(TrainingChecks, RefuseClippingWhereTheWholeGradientIsNotKnown) {
  const auto check = [](const Keys& keys) {
    const Options options = make_options(keys);
    check_training(options, *algorithms().make(options));
  };
  const std::pair<std::string, std::string> clip{"client.clip_gradients", "1"};
  EXPECT_NO_THROW(check({clip}));
  EXPECT_NO_THROW(check({clip, {"algorithm.name", "sync_sgd"}}));
  EXPECT_THROW(check({clip, {"algorithm.name", "sync_sgd"}, {"algorithm.sync_sgd.factors", "shorter"}}),
               ConfigError);
  EXPECT_THROW(check({clip, {"algorithm.name", "adaptive_tau"}}), ConfigError);
  EXPECT_THROW(check({clip, {"privacy.placement", "example"}, {"privacy.mechanism", "gaussian"}}),
               ConfigError);
}

}  // namespace
}  // namespace gossamer
