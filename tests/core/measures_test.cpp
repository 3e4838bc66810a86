// Measures from sums and histograms, and the report in which a site sends these.
#include "core/metrics/measures.h"

#include <gtest/gtest.h>

#include <cmath>
#include <limits>
#include <ranges>

#include "core/metrics/site_curves.h"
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

SiteReport report_of(const Evaluation& evaluation, std::int64_t rows = 0) {
  const ByteBuffer bytes = SiteReport{"site", evaluation, rows}.encode();
  EXPECT_LE(bytes.size(), SiteReport::most_bytes(std::ssize(evaluation.classes)));
  return SiteReport::decode(AccuracyReport::of(evaluation), bytes).value();
}

Evaluation after_the_wire(const Evaluation& evaluation) { return report_of(evaluation).evaluation; }

Measures pooled_measures(const std::vector<Evaluation>& sites) {
  SiteCurves curves;
  for (const Evaluation& site : sites) curves.add(report_of(site));
  Measures measures;
  curves.set_in(measures);
  return measures;
}

std::vector<float> normal_scores(Rng& rng, std::size_t count, double mean, double scale = 1) {
  std::vector<float> scores(count);
  for (float& score : scores) score = static_cast<float>(scale * (mean + rng.normal()));
  return scores;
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
  Rng rng(1, Purpose::test);
  const Evaluation ill = scored_rows(normal_scores(rng, 400, 1), {}),
                   well = scored_rows({}, normal_scores(rng, 400, 0));
  EXPECT_FALSE(measures_of(report_of(ill)).auc);
  EXPECT_FALSE(measures_of(report_of(ill)).average_precision);
  EXPECT_NEAR(pooled_measures({ill, well}).auc.value_or(0),
              measures_of(Evaluation(ill) += well).auc.value_or(0), 0.01);
}

TEST(Measures, AreNotSetIfTheyWouldLeaveExamplesOut) {
  Evaluation without_a_score = scored_rows({2, 1}, {0});
  without_a_score.scores[1].positives.pop_back();
  EXPECT_FALSE(measures_of(without_a_score).auc);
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
    double scale, apart;
    std::size_t positives, negatives;
    double tolerance;
  };
  for (const Case& one :
       {Case{1, 1, 9000, 30'000, 0.002}, Case{1e30, 1, 9000, 30'000, 0.002},
        Case{1e-30, 0, 1500, 30'000, 0.002}, Case{1, 1, 200, 200, 0.005}, Case{1, 2, 40, 360, 0.005}}) {
    Rng rng(1, Purpose::compression);
    Evaluation exact;
    std::vector<Evaluation> sites;
    for (const double site : {0.0, 0.5, 1.0}) {
      const std::vector<float> positives = normal_scores(rng, one.positives, site + one.apart, one.scale);
      exact += sites.emplace_back(scored_rows(positives, normal_scores(rng, one.negatives, site, one.scale)));
    }
    const CurveAreas right = curve_areas(exact.scores[1]);
    const Measures found = pooled_measures(sites);
    EXPECT_NEAR(found.auc.value_or(0), right.auc, one.tolerance) << one.scale << ' ' << one.positives;
    EXPECT_NEAR(found.average_precision.value_or(0), right.average_precision,
                one.positives < 1000 ? 0.05 : 0.002)
        << one.positives;
  }
}

TEST(SiteReport, HasNoBinOfFewerThanTwentyRowsAndNoLoneScore) {
  Rng rng(2, Purpose::test);
  for (std::size_t rows = 2; rows < 3000; rows += 1 + rows / 4) {
    std::vector<float> positives = normal_scores(rng, rows / 3 + 1, 1);
    const std::vector<float> negatives = normal_scores(rng, rows - positives.size(), 0);
    positives.front() = 100;
    const Evaluation site = scored_rows(positives, negatives);
    const SiteReport report = report_of(site);
    EXPECT_EQ(report.bins.empty(), rows < 40) << rows;
    for (const RowBin& bin : report.bins | std::views::join)
      EXPECT_GE(bin.positives + bin.negatives, 20U) << rows;
    EXPECT_EQ(report.auc,
              std::min(positives.size(), negatives.size()) >= 5 ? measures_of(site).auc : std::nullopt)
        << rows;
    positives.front() = 12345;
    EXPECT_EQ((SiteReport{"", site}.encode()), (SiteReport{"", scored_rows(positives, negatives)}.encode()))
        << rows;
  }
}

TEST(SiteReport, CountsRowsAndNotTheirLabels) {
  Rng rng(3, Purpose::test);
  const Evaluation labels = scored_rows(normal_scores(rng, 300, 1), normal_scores(rng, 700, 0));
  const SiteReport of_ten_each = report_of(labels, 100), of_few_rows = report_of(labels, 4);
  ASSERT_EQ(of_ten_each.bins.size(), 1U);
  for (const RowBin& bin : of_ten_each.bins[0]) EXPECT_GE(bin.positives + bin.negatives, 200U);
  EXPECT_TRUE(of_few_rows.bins.empty());
  EXPECT_FALSE(of_few_rows.auc);
}

TEST(SiteCurves, GiveTheMeanOfTheSitesIfBinsAreTooCoarse) {
  Rng rng(4, Purpose::test);
  // Small sites, and large ones whose scores lie within one step of the grid.
  for (const auto& [rows, mean] : {std::pair{30UL, 0.0}, {3000UL, 1e5}}) {
    const Evaluation small = scored_rows(normal_scores(rng, rows, mean + 1), normal_scores(rng, rows, mean)),
                     large =
                         scored_rows(normal_scores(rng, rows, mean + 2), normal_scores(rng, 3 * rows, mean));
    const Measures measures = pooled_measures({small, large, scored_rows({1, 2}, {0})});
    EXPECT_FALSE(measures.auc);
    EXPECT_FALSE(measures.average_precision);
    EXPECT_DOUBLE_EQ(measures.mean_site_auc.value_or(0),
                     (measures_of(small).auc.value_or(0) + 2 * measures_of(large).auc.value_or(0)) / 3);
    EXPECT_TRUE(headline(measures, find_metric("auc")).starts_with("mean site AUC 0."));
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
  ClassScores scores;
  for (int i = 0; i < 8000; ++i)
    scores.positives.push_back({std::exp2(static_cast<float>(i) / 100), i < 3000 ? 1'430'000U : 20U});
  const RowBins bins = bins_of_rows(scores, kLeastBinRows);
  EXPECT_LE(bins.size(), kMostRowBins);
  EXPECT_EQ(
      std::ranges::fold_left(bins | std::views::transform(&RowBin::positives), std::int64_t{0}, std::plus()),
      example_count(scores.positives));
}

TEST(SiteReport, IsRefusedIfCutLengthenedOrAtOddsWithItsTotals) {
  Rng rng(5, Purpose::test);
  const Evaluation evaluation = scored_rows(normal_scores(rng, 30, 1), normal_scores(rng, 40, 0));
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
}

}  // namespace
}  // namespace gossamer
