#include "core/metrics/metric_reductions.h"

#include <gtest/gtest.h>

#include <cmath>

#include "core/metrics/site_value.h"

namespace gossamer {
namespace {

UpdateInfo update_with_sites(const SiteMetrics& sites) {
  UpdateInfo info;
  info.client = 9;
  set_named_metrics(info.notes, {{"a", {6, 2}}, {"b", {1, 1}}});
  append_site_metrics(info.notes, sites);
  return info;
}

TEST(SiteMetrics, AreTakenOnlyFromAnAggregator) {
  const SiteMetrics sites{{0, {{"a", 1}}}, {70000, {{"a", 5}, {"b", 1}}}};
  UpdateInfo info = update_with_sites(sites);
  info.notes = Notes::read(info.notes.bytes()).value();
  RoundMetrics of_aggregator, of_client;
  MetricReductions().count(info, true, of_aggregator);
  MetricReductions().count(info, false, of_client);
  EXPECT_EQ(of_aggregator.site_named, sites);
  EXPECT_EQ(of_client.site_named, (SiteMetrics{{9, {{"a", 3}, {"b", 1}}}}));
  EXPECT_EQ(round_from_json(to_json(of_aggregator)).site_named, sites);
}

TEST(SiteMetrics, FromAPeerAreChecked) {
  const auto is_accepted = [](SiteValue value, std::size_t cut = 0) {
    Notes notes = update_with_sites({}).notes;
    const auto names = notes.find(NoteKind::named_metrics);
    std::string note(reinterpret_cast<const char*>(names.data()), names.size());
    note += '\0';
    value.append_to(note);
    notes.write(NoteKind::named_metrics, std::as_bytes(std::span(note).first(note.size() - cut)));
    return Notes::read(notes.bytes()).ok();
  };
  EXPECT_TRUE(is_accepted({0, 1, 0.5}));
  EXPECT_FALSE(is_accepted({0, 2, 0.5}));
  EXPECT_FALSE(is_accepted({0, 1, NAN}));
  EXPECT_FALSE(is_accepted({0, 1, 0.5}, 1));
  EXPECT_FALSE(is_accepted({0, 1, 0.5}, SiteValue::kBytes));
}

}  // namespace
}  // namespace gossamer
