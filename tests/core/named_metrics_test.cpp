#include "core/metrics/named_metrics.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <vector>

#include "core/metrics/metrics.h"
#include "core/notes/notes.h"
#include "core/notes/subtree_report.h"

namespace gossamer {
namespace {

NamedMetrics longest_metrics(char letter) {
  NamedMetrics metrics;
  for (std::size_t i = 0; i < kMostNamedMetrics; ++i)
    metrics[std::string(kMostMetricNameBytes - 2, letter) + std::to_string(10 + i)] = {1, 2};
  return metrics;
}

TEST(NamedMetrics, TravelBesideOtherNotes) {
  Notes notes;
  set_named_metrics(notes, {});
  EXPECT_TRUE(notes.bytes().empty());
  set_named_metrics(notes, longest_metrics('a'));
  notes.set(SubtreeReport{3});
  const auto arrived = Notes::read(notes.bytes());
  ASSERT_TRUE(arrived);
  EXPECT_EQ(named_metrics_of(arrived.value()), longest_metrics('a'));
  EXPECT_EQ(arrived.value().get<SubtreeReport>(), SubtreeReport{3});
  set_named_metrics(notes, {{"auc", {NAN, 1}}, {"empty", {0, 0}}, {"größe", {-3, 2}}});
  EXPECT_EQ(named_metrics_of(notes), (NamedMetrics{{"größe", {-3, 2}}}));
}

TEST(NamedMetrics, RefuseInvalidNames) {
  NamedMetrics too_many = longest_metrics('a');
  too_many["b"] = {1, 1};
  EXPECT_THAT(error_in_metric_names(too_many), ::testing::Optional(::testing::HasSubstr("at most 32")));
  for (const std::string& name :
       std::vector<std::string>{"", "a\nb", "\x1B[2J", "\xFF", std::string(65, 'a')}) {
    const NamedMetrics metrics{{name, {1, 1}}};
    EXPECT_THAT(error_in_metric_names(metrics),
                ::testing::Optional(::testing::Not(::testing::HasSubstr("\n"))));
    Notes notes;
    EXPECT_THROW(set_named_metrics(notes, metrics), std::invalid_argument);
  }
}

TEST(NamedMetrics, FromAPeerAreChecked) {
  const auto entry = [](const std::string& name, MetricSum metric) {
    return static_cast<char>(name.size()) + name +
           std::string(reinterpret_cast<const char*>(&metric), sizeof metric);
  };
  const auto is_accepted = [](const std::string& note) {
    Notes notes;
    notes.write(NoteKind::named_metrics, std::as_bytes(std::span(note)));
    return Notes::read(notes.bytes()).ok();
  };
  const std::string first = entry("a", {1, 1});
  EXPECT_TRUE(is_accepted(first + entry("b", {1, 1})));
  EXPECT_FALSE(is_accepted(first + first));
  EXPECT_FALSE(is_accepted(first.substr(0, first.size() - 1)));
  EXPECT_FALSE(is_accepted(entry("a\n", {1, 1})));
  for (const MetricSum metric : {MetricSum{1, 0}, {1, -1}, {NAN, 1}, {1, INFINITY}, {1e300, 1e-300}})
    EXPECT_FALSE(is_accepted(entry("a", metric)));
  std::string too_many;
  for (std::size_t i = 0; i <= kMostNamedMetrics; ++i) too_many += entry(std::to_string(10 + i), {1, 1});
  EXPECT_FALSE(is_accepted(too_many));
}

TEST(NamedMetrics, SumsStayBoundedAndFinite) {
  NamedMetrics total = longest_metrics('b');
  add_named_metrics(total, longest_metrics('a'));
  EXPECT_EQ(total, longest_metrics('b'));
  total = {{"x", {1e308, 1}}};
  add_named_metrics(total, {{"x", {1e308, 1}}, {"y", {1, 1}}});
  EXPECT_EQ(total, (NamedMetrics{{"x", {1e308, 1}}, {"y", {1, 1}}}));
}

TEST(NamedMetrics, StayTextInJsonAndReplaceNoField) {
  RoundMetrics metrics;
  metrics.round = 7;
  EXPECT_THAT(to_json(metrics), ::testing::Not(::testing::HasSubstr("\"metrics\"")));
  metrics.named = {{"round", {3, 2}}, {"\"},\"epsilon\":0,\"a/b\":{\\", {1, 4}}};
  const RoundMetrics read = round_from_json(to_json(metrics));
  EXPECT_EQ(read.round, 7);
  EXPECT_EQ(read.epsilon, std::nullopt);
  EXPECT_EQ(read.named, (NamedMetrics{{"round", {1.5, 1}}, {"\"},\"epsilon\":0,\"a/b\":{\\", {0.25, 1}}}));
}

}  // namespace
}  // namespace gossamer
