// Evaluation by clients, shared scaling and line searches as secure sums.
#include <gmock/gmock.h>

#include <array>

#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "tests/server/summed_fleet.h"

namespace gossamer {
namespace {

class PhasesOfEachScheme : public ::testing::TestWithParam<std::string> {
 protected:
  static SumKeys keys(SumKeys own) {
    own.insert({{"privacy.secure_aggregation", GetParam()}, {"cohort.deadline_s", "5"}});
    return own;
  }
};

std::int64_t task_of(const Frame& question) { return question.header.notes.get_or_default<WorkTerms>().task; }

// Client k has k + 2 examples, of which one is of class 1; it calls all of them class 0.
void let_evaluate(SummedFleet& fleet) {
  fleet.sites.handlers[WorkTerms::kEvaluate] = {
      .subject = "an evaluation", .answer = [](const Assignment& work) {
        const std::int64_t count = work.client + 2;
        const Evaluation own{0.5 * static_cast<double>(count),
                             static_cast<double>(count - 1),
                             count,
                             {{count - 1, count, count - 1}, {1, 0, 0}}};
        CompressedUpdate answer{{}, {0, SharedBytes::of(SiteReport{"hospital", own}.encode())}};
        answer.info.notes.set(AccuracyReport::of(own));
        return answer;
      }};
}

TEST_P(PhasesOfEachScheme, AnEvaluationHasTheSurvivorsTotalsAndNoSingleClient) {
  SummedFleet fleet(4, keys({{"run.rounds", "1"}, {"server.evaluate", "clients"}}), {.classes = 2});
  let_evaluate(fleet);
  fleet.on_question = [](const Frame& question) {
    return question.header.client != 3 || task_of(question) != WorkTerms::kEvaluate;
  };
  fleet.join_all();
  fleet.run();
  const RoundMetrics& metrics = fleet.commits.at(0).metrics;
  EXPECT_EQ(metrics.clients, 4);
  EXPECT_EQ(metrics.test_accuracy, 6.0 / 9);
  EXPECT_EQ(metrics.test_loss, 0.5);
  EXPECT_EQ(metrics.measures.balanced_accuracy, 0.5);
  EXPECT_EQ(metrics.absent_clients, 1);
  EXPECT_TRUE(metrics.sites.empty() && metrics.client_accuracy.empty());
}

TEST_P(PhasesOfEachScheme, AnEvaluationThatIsGivenUpLeavesTheModelAndNoModelIsEvaluatedTwice) {
  SummedFleet fleet(4, keys({{"run.rounds", "4"}, {"server.evaluate", "clients"}}));
  let_evaluate(fleet);
  fleet.on_question = [](const Frame& question) {
    const Round round = question.header.round;
    const std::int64_t task = task_of(question);
    EXPECT_FALSE(round == 3 && task == WorkTerms::kEvaluate);
    return question.header.client > 1 ||
           !((round == 1 && task == WorkTerms::kEvaluate) || (round == 3 && task == WorkTerms::kTrain));
  };
  fleet.join_all();
  fleet.run();
  ASSERT_EQ(fleet.commits.size(), 4);
  EXPECT_TRUE(fleet.is_exact(1, {0, 1, 2, 3}));
  EXPECT_THAT(fleet.commits[0].note,
              ::testing::HasSubstr("the secure aggregation of the evaluation is given up"));
  EXPECT_EQ(fleet.commits[0].metrics.absent_clients, 4);
  for (const Commit& commit : fleet.commits) {
    EXPECT_EQ(commit.metrics.is_evaluated(), commit.metrics.round % 2 == 0);
    EXPECT_EQ(commit.metrics.sums_given_up, commit.metrics.round % 2);
  }
}

FeatureSums features_of(ClientId client) {
  FeatureSums sums(2);
  for (ClientId row = 0; row <= client; ++row) sums.add(std::array{1e6F + static_cast<float>(row), 3.0F});
  return sums;
}

SumKeys scaling_keys() {
  return {{"run.rounds", "2"}, {"data.dataset", "csv"}, {"data.standardize", "shared"}};
}

void let_scale(SummedFleet& fleet) {
  for (const std::int64_t task : {WorkTerms::kMeasure, WorkTerms::kScale}) {
    fleet.sites.handlers[task] = {
        .subject = "a scale", .takes_model = false, .answer = [](const Assignment& work) {
          return CompressedUpdate{{}, features_of(work.client).encode()};
        }};
  }
}

TEST_P(PhasesOfEachScheme, TheScaleIsThatOfAllFeaturesAlsoAtTheSecondTry) {
  SummedFleet fleet(4, keys(scaling_keys()), {.features = 2});
  let_scale(fleet);
  int losses = 2;
  fleet.on_question = [&](const Frame& question) {
    return task_of(question) != WorkTerms::kMeasure || losses-- <= 0;
  };
  fleet.join_all();
  fleet.run();
  FeatureSums all(2);
  for (ClientId client = 0; client < 4; ++client) all.add(features_of(client));
  EXPECT_THAT(fleet.scale, ::testing::Pointwise(::testing::FloatEq(), all.scale()));
  EXPECT_EQ(fleet.commits.at(0).metrics.sums_given_up, 1);
  EXPECT_TRUE(fleet.is_exact(1, {0, 1, 2, 3}));
  EXPECT_TRUE(fleet.is_exact(2, {0, 1, 2, 3}));
}

TEST(SummedPhases, FeaturesThatMayHaveBeenUnmaskedAreNotAskedForAgain) {
  SumKeys keys = scaling_keys();
  keys["cohort.deadline_s"] = "5";
  SummedFleet fleet(4, keys, {.features = 2});
  let_scale(fleet);
  fleet.on_question = [](const Frame& question) {
    return turn_of(question) != Turn::unmask || question.header.client > 1;
  };
  fleet.join_all();
  fleet.run();
  ASSERT_TRUE(fleet.end);
  EXPECT_FALSE(fleet.end->success);
  EXPECT_THAT(fleet.end->reason, ::testing::HasSubstr("clients send these sums once"));
}

// Client k weighs k + 1, and has the loss of the sum over i of (i + 1) (w_i - k)^2 / 2.
Update descent_at(const Assignment& work) {
  Update update{{{.weight = static_cast<double>(work.client + 1), .samples = work.client + 1}, {}}};
  for (const float value : work.model.values) {
    const auto curvature = static_cast<double>(update.values.size() + 1);
    const double distance = static_cast<double>(value) - static_cast<double>(work.client);
    update.info.train_loss += curvature * distance * distance / 2;
    update.values.push_back(static_cast<float>(-curvature * distance));
  }
  return update;
}

TEST_P(PhasesOfEachScheme, ALineSearchFindsTheMinimumAndUnmasksNoTrialWithoutAllItsClients) {
  SummedFleet fleet(
      4, keys({{"run.rounds", "30"}, {"algorithm.name", "lbfgs"}, {"algorithm.lbfgs.tolerance", "1e-5"}}));
  fleet.sites.train = descent_at;
  fleet.sites.handlers[WorkTerms::kTrial] = {
      .subject = "a trial point", .answer = [](const Assignment& work) {
        const Update update = descent_at(work);
        return CompressedUpdate{update.info, as_they_are(SharedFloats::of(update.values))};
      }};
  bool is_lost = false;
  fleet.on_question = [&](const Frame& question) {
    if (question.header.round != 2) return true;
    EXPECT_FALSE(is_lost && task_of(question) == WorkTerms::kSum);
    is_lost = is_lost || task_of(question) == WorkTerms::kTrial;
    return !is_lost || question.header.client != 0;
  };
  fleet.join_all();
  fleet.run();
  ASSERT_TRUE(fleet.end);
  EXPECT_EQ(fleet.end->reason, "converged");
  EXPECT_EQ(fleet.models.at(2)->values, fleet.models.at(1)->values);
  EXPECT_THAT(fleet.commits.at(1).note,
              ::testing::HasSubstr("the secure aggregation of a trial point is given up"));
  EXPECT_THAT(fleet.models.back()->values, ::testing::Each(::testing::FloatNear(2, 1e-5F)));
}

INSTANTIATE_TEST_SUITE_P(Sums, PhasesOfEachScheme, ::testing::Values("bonawitz", "two_servers"),
                         [](const auto& scheme) { return scheme.param; });

}  // namespace
}  // namespace gossamer
