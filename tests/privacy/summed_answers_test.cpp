#include "privacy/summed_answers.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstring>

#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "core/work_terms.h"

namespace gossamer {
namespace {

Result<CompressedUpdate> pool_answers(const SummedAnswers& summed,
                                      const std::vector<CompressedUpdate>& answers) {
  std::vector<std::uint64_t> sum(summed.shape().totals);
  for (const CompressedUpdate& answer : answers) {
    const std::vector<std::uint64_t> totals = summed.totals_of(answer).value();
    EXPECT_EQ(totals.size(), sum.size());
    for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += totals.at(i);
  }
  return summed.decode_sum(sum);
}

Evaluation pool_evaluations(std::size_t classes, const std::vector<Evaluation>& parts) {
  std::vector<CompressedUpdate> answers;
  for (const Evaluation& part : parts) {
    answers.push_back({{}, {0, SharedBytes::of(SiteReport{"clinic", part}.encode())}});
    answers.back().info.notes.set(AccuracyReport::of(part));
    set_named_metrics(answers.back().info.notes, part.metrics);
  }
  const CompressedUpdate all = pool_answers({WorkTerms::kEvaluate, classes}, answers).value();
  SiteReport report =
      SiteReport::decode(*all.info.notes.get<AccuracyReport>(), all.content.payload.bytes).value();
  EXPECT_EQ(report.name, "");
  report.evaluation.metrics = named_metrics_of(all.info.notes);
  return report.evaluation;
}

CompressedUpdate gradient_answer(double weight, double loss, FloatBuffer values) {
  const SharedFloats floats = SharedFloats::of(std::move(values));
  return {{.weight = weight, .train_loss = loss, .samples = 5},
          {floats.size(), {floats.owner, std::as_bytes(floats.values)}}};
}

TEST(SummedAnswers, FeaturesOfAnySizeGetTheScaleOfAllRows) {
  constexpr std::size_t kFeatures = 5;
  FeatureSums all(kFeatures);
  std::vector<CompressedUpdate> answers;
  for (int client = 0; client < 3; ++client) {
    FeatureSums own(kFeatures);
    for (int row = 0; row < 7 + client; ++row) {
      const auto x = static_cast<float>(row * (client + 1));
      const std::vector<float> example{1e6F + x / 8, -1e35F * x, 1e-25F * x, 0.1F, client == 1 ? NAN : x};
      own.add(example);
      all.add(example);
    }
    answers.push_back({{}, own.encode()});
  }
  const SummedAnswers summed(WorkTerms::kMeasure, kFeatures);
  EXPECT_EQ(SummedAnswers::features_of(summed.shape().totals), kFeatures);
  const auto scale =
      FeatureSums::decode(pool_answers(summed, answers).value().content, kFeatures).value().scale();
  for (std::size_t i = 0; i < scale.size(); ++i) EXPECT_FLOAT_EQ(scale[i], all.scale()[i]) << i;
  EXPECT_FALSE(SummedAnswers(WorkTerms::kMeasure, kFeatures + 1).totals_of(answers[0]));
}

TEST(SummedAnswers, EvaluationsAddUp) {
  const Evaluation first{1.5, 2, 3, {{1, 2, 1}, {2, 1, 1}}};
  const Evaluation second{.loss_sum = 2,
                          .correct = 1,
                          .count = 4,
                          .classes = {{4, 1, 1}, {0, 3, 0}},
                          .metrics = {{"recall", {3, 4}}}};
  const Evaluation all = pool_evaluations(2, {first, Evaluation{}, second});
  EXPECT_EQ(std::tuple(all.loss_sum, all.correct, all.count), std::tuple(3.5, 3, 7));
  EXPECT_EQ(all.classes, (std::vector<ClassCounts>{{5, 3, 2}, {2, 4, 1}}));
  EXPECT_EQ(all.metrics, second.metrics);
  EXPECT_EQ(SummedAnswers::classes_of(SummedAnswers(WorkTerms::kEvaluate, 2).shape().totals), 2U);

  const Evaluation mixed = pool_evaluations(2, {first, {NAN, 1, 2}});
  EXPECT_TRUE(std::isnan(mixed.loss_sum));
  EXPECT_TRUE(mixed.classes.empty());
  EXPECT_FALSE(pool_evaluations(0, {first, {.count = 1, .has_accuracy = false}}).has_accuracy);
}

TEST(SummedAnswers, TargetsKeepTheirVariance) {
  Evaluation first{.count = 2, .numbers = {2, 1e6, 8, 3, 2}};
  const Evaluation second{.count = 6, .numbers = {6, 1e6 + 4, 1, 5, 4}};
  const NumberSums pooled = pool_evaluations(0, {first, second}).numbers;
  EXPECT_EQ(pooled, first.numbers += second.numbers);
}

TEST(SummedAnswers, GradientsGiveTheirMeanOrAnOverflow) {
  const std::vector answers{gradient_answer(1, 4, {3e9F, 0x1p-40F}), gradient_answer(3, 8, {-1e9F, 0})};
  for (const bool uniform : {false, true}) {
    const CompressedUpdate mean = pool_answers({WorkTerms::kTrial, 2, uniform}, answers).value();
    std::vector<float> values(2);
    std::memcpy(values.data(), mean.content.payload.bytes.data(), 2 * sizeof(float));
    EXPECT_EQ(values, (uniform ? std::vector{1e9F, 0x1p-41F} : std::vector{0.0F, 0x1p-42F}));
    EXPECT_EQ(std::tuple(mean.info.weight, mean.info.train_loss, mean.info.samples),
              std::tuple(4, uniform ? 6 : 7, 10));
  }
  for (const CompressedUpdate& overflow : {CompressedUpdate{}, gradient_answer(1, 1, {1e30F, 0})})
    EXPECT_EQ(pool_answers({WorkTerms::kTrial, 2}, {answers[0], overflow}).value().content.payload.size(),
              0U);
}

TEST(SummedAnswers, TotalsOfDeviatingClientsAreFaults) {
  for (const std::int64_t task : {WorkTerms::kMeasure, WorkTerms::kEvaluate, WorkTerms::kTrial}) {
    const SummedAnswers summed(task, 3);
    std::vector<std::uint64_t> totals(summed.shape().totals, ~std::uint64_t{0} << 62U);
    if (task == WorkTerms::kTrial) totals.front() = 0;
    EXPECT_FALSE(summed.decode_sum(totals)) << task;
    EXPECT_FALSE(summed.decode_sum({})) << task;
  }
}

}  // namespace
}  // namespace gossamer
