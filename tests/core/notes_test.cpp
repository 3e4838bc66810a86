#include "core/notes/notes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "core/notes/accuracy_report.h"
#include "core/notes/clip_report.h"
#include "core/notes/subtree_report.h"
#include "core/notes/tau_report.h"
#include "core/work_terms.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

constexpr double kNan = std::numeric_limits<double>::quiet_NaN();

// As from a peer.
Result<Notes> travel(const Notes& notes) {
  const std::vector<std::byte> bytes(notes.bytes().begin(), notes.bytes().end());
  return Notes::read(bytes);
}

template <Note T>
bool is_taken(const T& note) {
  Notes notes;
  notes.set(note);
  return travel(notes).ok();
}

TEST(Notes, OfEachKindOneTravels) {
  Notes notes;
  EXPECT_TRUE(notes.bytes().empty());
  TauReport tau;
  tau.gradient[127] = -3;
  const WorkTerms terms{.steps = 7, .method = 3, .clip_norm = 0.25};
  notes.set(WorkTerms{.steps = 1});
  notes.set(tau);
  notes.set(terms);
  EXPECT_EQ(notes.bytes().size(), kNoteBytes<TauReport> + kNoteBytes<WorkTerms>);
  const auto arrived = travel(notes);
  ASSERT_TRUE(arrived.ok());
  EXPECT_EQ(arrived.value(), notes);
  EXPECT_EQ(arrived.value().get<TauReport>(), tau);
  EXPECT_EQ(arrived.value().get<WorkTerms>(), terms);
  EXPECT_EQ(arrived.value().get<ClipReport>(), std::nullopt);
  EXPECT_EQ(arrived.value().get_or_default<ClipReport>().within, 0);
}

TEST(Notes, ACopyStaysAsItWas) {
  Notes notes;
  notes.set(ClipReport{1});
  const Notes copy = notes;
  notes.set(ClipReport{0});
  EXPECT_EQ(copy.get<ClipReport>()->within, 1);
  EXPECT_NE(copy, notes);
}

TEST(Notes, OfAPeerHaveToBeSane) {
  for (double TauReport::*field : {&TauReport::loss, &TauReport::rho, &TauReport::beta, &TauReport::step_s}) {
    TauReport report;
    EXPECT_TRUE(is_taken(report));
    report.*field = kNan;
    EXPECT_FALSE(is_taken(report));
  }
  EXPECT_TRUE(is_taken(SubtreeReport{4, 1, 2, 1e12, 3}));
  for (const double bad : {-1.0, 0.5, 1e300, kNan}) EXPECT_FALSE(is_taken(SubtreeReport{4, bad, 0, 0, 0}));
  for (const double bad : {-1.0, 0.5, 2.0, kNan}) EXPECT_FALSE(is_taken(ClipReport{bad}));
  EXPECT_TRUE(is_taken(AccuracyReport{3, 4, kNan})) << "of a model that diverged";
  for (const AccuracyReport& bad :
       {AccuracyReport{5, 4, 0}, {-1, 4, 0}, {-2, -1, 0}, {kNan, 4, 0}, {1, 4.5, 0}, {1, kNan, 0}})
    EXPECT_FALSE(is_taken(bad));
  EXPECT_EQ(AccuracyReport::of({1, -3, 4}).correct, 0)
      << "numbers that the model tells worse than their mean";
  EXPECT_FALSE(is_taken(WorkTerms{.steps = -1}));
  EXPECT_FALSE(is_taken(WorkTerms{.clip_norm = -1e-9}));
  EXPECT_FALSE(is_taken(WorkTerms{.clip_norm = kNan}));
}

TEST(Notes, OtherBytesAreRefused) {
  Notes notes;
  notes.set(ClipReport{1});
  const std::vector<std::byte> good(notes.bytes().begin(), notes.bytes().end());
  for (std::size_t size = 1; size < good.size(); ++size)
    EXPECT_FALSE(Notes::read(std::span(good).first(size)).ok()) << size;
  std::vector<std::byte> twice = good;
  twice.insert(twice.end(), good.begin(), good.end());
  EXPECT_THAT(Notes::read(twice).fault().reason, HasSubstr("two notes"));
  std::vector<std::byte> unknown = good;
  unknown[0] = std::byte{200};
  EXPECT_THAT(Notes::read(unknown).fault().reason, HasSubstr("kind 200 that is invalid"));
  EXPECT_FALSE(Notes::read(std::vector<std::byte>(Notes::kMostBytes + 1)).ok());
}

}  // namespace
}  // namespace gossamer
