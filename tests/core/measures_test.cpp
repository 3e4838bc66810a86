// Measures from sums and histograms, and the report in which a site sends these.
#include "core/metrics/measures.h"

#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "core/metrics/site_report.h"
#include "core/rng.h"

namespace gossamer {
namespace {

// Two classes, with the second one predicted above 0.
Evaluation scored_rows(const std::vector<float>& positives, const std::vector<float>& negatives) {
  Evaluation evaluation;
  evaluation.classes.resize(2);
  evaluation.scores.resize(2);
  for (const std::size_t label : {0U, 1U}) {
    for (const float score : label == 1 ? positives : negatives) {
      const std::size_t predicted = score > 0 ? 1 : 0;
      ++evaluation.count;
      ++evaluation.classes[label].examples;
      ++evaluation.classes[predicted].predicted;
      evaluation.classes[label].correct += predicted == label ? 1 : 0;
      evaluation.correct += predicted == label ? 1 : 0;
      (label == 1 ? evaluation.scores[1].positives : evaluation.scores[1].negatives).push_back({score, 1});
    }
  }
  return evaluation;
}

Evaluation after_the_wire(const Evaluation& evaluation) {
  const ByteBuffer bytes = SiteReport{"site", evaluation}.encode();
  EXPECT_LE(bytes.size(), SiteReport::most_bytes(std::ssize(evaluation.classes)));
  return SiteReport::decode(AccuracyReport::of(evaluation), bytes).value().evaluation;
}

TEST(Measures, OfTwoClassesWithTies) {
  const Measures measures = measures_of(scored_rows({3, 1, -0.0F}, {2, 1, 0, -1, -2}));
  EXPECT_DOUBLE_EQ(measures.auc.value_or(0), (5 + 3.5 + 2.5) / 15);
  EXPECT_DOUBLE_EQ(measures.average_precision.value_or(0), (1 + 2.0 / 4 + 3.0 / 6) / 3);
  EXPECT_DOUBLE_EQ(measures.balanced_accuracy.value_or(0), (2.0 / 3 + 3.0 / 5) / 2);
  EXPECT_DOUBLE_EQ(measures.f1.value_or(0), 4.0 / 7);
  EXPECT_EQ(headline(measures, find_metric("f1")), "accuracy 62.50%, AUC 0.7333, F1 0.5714");
}

TEST(Measures, SitesWithOneClassHaveNoAucButCountTogether) {
  Evaluation all = after_the_wire(scored_rows({2, -1}, {}));
  EXPECT_FALSE(measures_of(all).auc);
  EXPECT_FALSE(measures_of(all).average_precision);
  all += after_the_wire(scored_rows({}, {1, -3}));
  EXPECT_EQ(measures_of(all).auc, 0.75);
}

TEST(Measures, AreNotSetIfTheyWouldLeaveExamplesOut) {
  Evaluation without_a_score = scored_rows({2, 1}, {0});
  without_a_score.scores[1].positives.pop_back();
  EXPECT_FALSE(measures_of(after_the_wire(without_a_score)).auc);
  Evaluation all = scored_rows({2, 1}, {0});
  all += Evaluation{1, 1, 2};
  EXPECT_FALSE(measures_of(all).balanced_accuracy);
  EXPECT_EQ(measures_of(all).accuracy, 0.8);
}

TEST(Measures, OfNumbersAreThoseOfThePooledRows) {
  Evaluation all;
  for (const double mean : {1e9, 1e9 + 10}) {  // the targets are 1 above and below it, the errors 1 and 3
    Evaluation site{0, 0, 2};
    site.numbers = {2, mean, 2, 10, 4};
    EXPECT_EQ(measures_of(after_the_wire(site)).r2, -4);
    all += after_the_wire(site);
  }
  EXPECT_DOUBLE_EQ(measures_of(all).r2.value_or(0), 1 - 20.0 / 104);
  EXPECT_EQ(headline(measures_of(all)), "R^2 0.8077, RMSE 2.236, MAE 2");
}

TEST(SiteReport, KeepsTheAreasOfLargeSitesAtAnyScale) {
  struct Case {
    double offset, scale, apart;
    std::size_t positives;
  };
  for (const Case& one : {Case{0, 1, 1, 9000}, Case{0, 1e30, 1, 9000}, Case{5, 1e-6, 1, 9000},
                          Case{0, 1e-30, 0, 1500}, Case{0, 1, 3, 20}}) {
    Rng rng(1, Purpose::compression);
    Evaluation exact, sent;
    for (const double site : {0.0, 0.5, 1.0}) {
      std::vector<float> positives(one.positives), negatives(30'000);
      for (float& score : positives)
        score = static_cast<float>(one.offset + one.scale * (rng.normal() + site + one.apart));
      for (float& score : negatives)
        score = static_cast<float>(one.offset + one.scale * (rng.normal() + site));
      exact += scored_rows(positives, negatives);
      sent += after_the_wire(scored_rows(positives, negatives));
    }
    const CurveAreas right = curve_areas(exact.scores[1]), found = curve_areas(sent.scores[1]);
    EXPECT_LT(sent.scores[1].negatives.size(), 3 * 700U);
    EXPECT_NEAR(found.auc, right.auc, 0.002) << one.scale;
    EXPECT_NEAR(found.average_precision, right.average_precision, 0.002) << one.scale;
  }
}

TEST(SiteReport, HasTheTopFiveOnlyIfAllLabelsWereRanked) {
  Evaluation ranked{.correct = 2, .count = 8, .ranked = 8, .in_top = 6};
  EXPECT_EQ(measures_of(after_the_wire(ranked)).top5_accuracy, 0.75);
  EXPECT_FALSE(SiteReport::decode({2, 5, 0}, SiteReport{"", ranked}.encode()));
  ranked += Evaluation{.correct = 1, .count = 2};
  EXPECT_FALSE(measures_of(after_the_wire(ranked)).top5_accuracy);
}

TEST(SiteReport, TheLargestSiteFitsItsBins) {
  ScoreHistogram histogram;
  for (int i = 0; i < 4000; ++i) histogram.push_back({static_cast<float>(i), i < 3000 ? 1'430'000U : 1U});
  EXPECT_LE(condense_histogram(histogram).size(), kMostScoreBins);
  EXPECT_EQ(example_count(condense_histogram(histogram)), example_count(histogram));
}

TEST(SiteReport, IsRefusedIfCutLengthenedOrAtOddsWithItsTotals) {
  const Evaluation evaluation = scored_rows({3, 1, 1}, {2, -1});
  const AccuracyReport totals = AccuracyReport::of(evaluation);
  ByteBuffer bytes = SiteReport{"north", evaluation}.encode();
  EXPECT_EQ(SiteReport::decode(totals, bytes).value().name, "north");
  for (std::size_t size = 1; size < bytes.size(); ++size)
    EXPECT_FALSE(SiteReport::decode(totals, std::span(bytes).first(size))) << size;
  EXPECT_FALSE(SiteReport::decode({totals.correct, totals.count + 1, 0}, bytes));
  EXPECT_FALSE(SiteReport::decode({totals.correct - 1, totals.count, 0}, bytes));
  EXPECT_FALSE(SiteReport::decode({0, 0x1p50, 0}, {}));
  EXPECT_TRUE(SiteReport::decode(totals, {}));
  bytes.push_back(std::byte{0});
  EXPECT_FALSE(SiteReport::decode(totals, bytes));
  const Evaluation infinite = scored_rows({std::numeric_limits<float>::infinity()}, {0});
  EXPECT_FALSE(SiteReport::decode(AccuracyReport::of(infinite), SiteReport{"", infinite}.encode()));
}

}  // namespace
}  // namespace gossamer
