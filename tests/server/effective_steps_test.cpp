// The server's part of FedNova, against the paper's rule computed by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>

#include "coordinator_support.h"
#include "core/notes/step_report.h"
#include "server/lockstep_coordinator.h"

namespace gossamer {
namespace {

// A weight and a running variance after each of two rounds. One client has 30 examples and makes 6 steps, the
// other has 10 and makes 1.
std::vector<FloatBuffer> after_unlike_steps(const char* algorithm, bool reported) {
  auto model = std::make_shared<Parameters>();
  model->layout = std::make_shared<const ParameterLayout>(std::vector<TensorSpec>{
      {"w", {1}, 0, 0, TensorRole::parameter}, {"running_var", {1}, 0, 0, TensorRole::buffer}});
  model->values = {0, 1};
  LockstepCoordinator coordinator(
      server_options({{"algorithm.name", algorithm}, {"data.clients", "2"}, {"cohort.fraction", "1"}}),
      model);
  join_all(coordinator);
  std::vector<FloatBuffer> models;
  for (Round round = 1; round <= 2; ++round) {
    CompressedUpdate large = update_of(0, round, {12, -0.5F}, 30.0 / 6);
    CompressedUpdate small = update_of(1, round, {-4, -0.5F}, 10);
    if (reported) {
      large.info.notes.set(StepReport{6});
      small.info.notes.set(StepReport{1});
    }
    coordinator.arrived(large, 1);
    if (round == 1) {
      coordinator.arrived(small, 1);
    } else {
      coordinator.dropped(1, round, 1);
    }
    models.push_back(coordinator.model()->values);
    coordinator.committed(std::nullopt, 1);
  }
  return models;
}

TEST(EffectiveSteps, AreTheMeanOfTheRoundsStepsWeightedByExamples) {
  const auto models = after_unlike_steps("fednova", true);
  const double expected = (0.75 * 6 + 0.25 * 1) * (0.75 * 12 / 6 + 0.25 * -4 / 1);
  EXPECT_NEAR(models[0][0], expected, 1e-6);
  EXPECT_NEAR(models[1][0], expected + 12, 1e-5) << "a single update counts as it is";
}

TEST(EffectiveSteps, LeaveStatisticsAtTheirMean) {
  EXPECT_NEAR(after_unlike_steps("fednova", true)[0][1], 0.5, 1e-6);
}

TEST(EffectiveSteps, AreTheHarmonicMeanWithoutReports) {
  const double harmonic = 1 / (0.75 / 6 + 0.25 / 1);
  EXPECT_NEAR(after_unlike_steps("fednova", false)[0][0], harmonic * (0.75 * 12 / 6 + 0.25 * -4 / 1), 1e-6);
}

TEST(EffectiveSteps, CountOnlyWithFedNova) {
  EXPECT_EQ(after_unlike_steps("fedavg", true), after_unlike_steps("fedavg", false));
}

TEST(EffectiveSteps, OfAPeerHaveBounds) {
  const auto is_read = [](double steps) {
    Notes notes;
    notes.set(StepReport{steps});
    return Notes::read(notes.bytes()).ok();
  };
  EXPECT_TRUE(is_read(1));
  for (const double steps : {0.0, -3.0, 1e13, std::numeric_limits<double>::quiet_NaN()})
    EXPECT_FALSE(is_read(steps)) << steps;
}

}  // namespace
}  // namespace gossamer
