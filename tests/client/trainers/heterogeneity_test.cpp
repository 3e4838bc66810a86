// fednova and feddyn on quadratics, where their fixed points are known.
#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "core/error.h"
#include "tests/client/trainers/quadratic_clients.h"

namespace gossamer {
namespace {

using testing::make_options;
using testing::QuadraticClients;

// (1 - lr a)^steps is what is left of the distance to b after so many steps.
double fixed_point(const std::vector<QuadraticClients::Client>& clients, bool normalised) {
  double above = 0, below = 0;
  for (const auto& client : clients) {
    const double gone = 1 - std::pow(1 - 0.1 * static_cast<double>(client.a), client.steps);
    const double pull = normalised ? gone / static_cast<double>(client.steps) : gone;
    above += pull * static_cast<double>(client.b);
    below += pull;
  }
  return above / below;
}

TEST(FedNova, WeighsClientsByStepsAsItsFixedPointSays) {
  const std::vector<QuadraticClients::Client> clients{{1, 0, 2}, {4, 1, 10}};
  for (const char* algorithm : {"fednova", "fedavg"}) {
    QuadraticClients all(make_options({{"algorithm.name", algorithm}, {"client.lr", "0.1"}}), clients);
    for (Round round = 1; round <= 300; ++round) all.train(round);
    EXPECT_NEAR(all.model(), fixed_point(clients, algorithm == std::string("fednova")), 1e-5) << algorithm;
  }
  EXPECT_GT(std::abs(fixed_point(clients, true) - fixed_point(clients, false)), 0.1);
}

TEST(FedNova, WithEqualStepsIsFedAvg) {
  const std::vector<QuadraticClients::Client> clients{{1, 0, 5}, {4, 1, 5}};
  QuadraticClients nova(make_options({{"algorithm.name", "fednova"}, {"client.momentum", "0.9"}}), clients);
  QuadraticClients average(make_options({{"client.momentum", "0.9"}}), clients);
  for (Round round = 1; round <= 3; ++round) {
    nova.train(round);
    average.train(round);
    EXPECT_NEAR(nova.model(), average.model(), 1e-6);
  }
}

// With momentum, an update's weight is its number of examples over the sum of the gradients' coefficients.
TEST(FedNova, CountsWhatMomentumAddsToASteps) {
  const auto weight = [](const char* nesterov) {
    const Options options = make_options(
        {{"algorithm.name", "fednova"}, {"client.momentum", "0.5"}, {"client.nesterov", nesterov}});
    const auto trainer =
        algorithms().make(options)->make_trainer(options, testing::quadratic_with_companions(options));
    TrainTask task{0, 1, testing::quadratic(1, 0)};
    task.steps = 3;
    return trainer->train(std::vector<float>{3}, task).info.weight;
  };
  EXPECT_NEAR(weight("false"), 1 / (1 + 1.5 + 1.75), 1e-9);
  EXPECT_NEAR(weight("true"), 1 / (1.5 + 1.75 + 1.875), 1e-9);
}

TEST(FedDyn, FindsTheLeastLossWhateverTheNumberOfLocalSteps) {
  for (const char* steps : {"1", "5", "20"}) {
    QuadraticClients clients(make_options({{"algorithm.name", "feddyn"},
                                           {"algorithm.feddyn.alpha", "1"},
                                           {"client.lr", "0.1"},
                                           {"client.local_steps", steps},
                                           {"cohort.fraction", "1"}}),
                             {{1, 0}, {4, 1}});
    for (Round round = 1; round <= 500; ++round) {
      clients.train(round);
      ASSERT_NEAR(clients.common(), clients.mean_of_own(), 1e-4) << steps << " steps, round " << round;
    }
    EXPECT_NEAR(clients.model(), 0.8, 1e-4) << steps << " steps";
  }
}

// Inner and outer plain SGD with one step per round: synchronous SGD.
TEST(DiLoCo, WithPlainStepsIsSynchronousSgd) {
  QuadraticClients clients(make_options({{"algorithm.name", "diloco"},
                                         {"client.optimizer", "sgd"},
                                         {"client.lr", "0.1"},
                                         {"client.weight_decay", "0"},
                                         {"client.local_steps", "1"},
                                         {"server.optimizer", "sgd"},
                                         {"server.lr", "1"}}),
                           {{1, 0}, {4, 1}});
  double x = 3;
  for (Round round = 1; round <= 20; ++round) {
    clients.train(round);
    x -= 0.1 * (x + 4 * (x - 1)) / 2;
    ASSERT_NEAR(clients.model(), x, 1e-6);
  }
}

TEST(DiLoCo, KeepsItsInnerOptimizer) {
  const Options options = make_options({{"algorithm.name", "diloco"}, {"client.local_steps", "2"}});
  EXPECT_EQ(options.text("client.optimizer"), "adamw");
  EXPECT_EQ(options.text("server.optimizer"), "momentum");
  const auto trainer =
      algorithms().make(options)->make_trainer(options, testing::quadratic_with_companions(options));
  TrainingState state;
  trainer->train(std::vector<float>{3}, {0, 1, testing::quadratic(1, 0), &state});
  ASSERT_EQ(state.size(), 2U) << "the moments and the number of steps";
  EXPECT_EQ(state[Kept::steps][0], 2);
}

TEST(ForDifferingClients, RefuseWhatTheyCannotMean) {
  EXPECT_THROW(make_options({{"algorithm.name", "fednova"}, {"client.optimizer", "adam"}}), ConfigError);
  EXPECT_THROW(make_options({{"algorithm.name", "fednova"}, {"server.weighting", "uniform"}}), ConfigError);
  EXPECT_THROW(make_options({{"algorithm.name", "feddyn"}, {"server.aggregator", "median"}}), ConfigError);
  EXPECT_THROW(make_options({{"algorithm.name", "diloco"}, {"cohort.fraction", "0.5"}}), ConfigError);
}

}  // namespace
}  // namespace gossamer
