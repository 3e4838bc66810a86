#include "peers/elastic/quorum.h"

#include <gmock/gmock.h>

namespace gossamer::membership {
namespace {

using Ids = Quorum::Ids;

Ids missing_of(const Quorum& quorum, const Ids& present) { return quorum.missing_members(present, present); }

TEST(Quorums, HalfSufficesOnlyWithTheLowestId) {
  const Quorum four{{{1, 2, 3, 4}}};
  EXPECT_EQ(missing_of(four, {2, 3, 4}), Ids{});
  EXPECT_EQ(missing_of(four, {1, 4}), Ids{});
  EXPECT_EQ(missing_of(four, {0, 2, 3}), (Ids{1, 4}));
  EXPECT_EQ(missing_of(Quorum{{{0, 1, 2}}}, {0}), (Ids{1, 2}));
  EXPECT_EQ(missing_of(Quorum{}, {}), Ids{});
}

TEST(Quorums, OfEachSplitExactlyOneSideHasAMajority) {
  Ids all;
  for (ClientId size = 1; size <= 6; ++size) {
    all.insert(size - 1);
    for (unsigned bits = 0; bits < 1U << size; ++bits) {
      Ids one, other;
      for (const ClientId id : all) ((bits >> id & 1U) != 0 ? one : other).insert(id);
      EXPECT_NE(missing_of(Quorum{{all}}, one).empty(), missing_of(Quorum{{all}}, other).empty()) << bits;
    }
  }
}

TEST(Quorums, EachMembershipCounts) {
  const Quorum quorum{{{0, 1, 2, 3, 4}, {0, 1, 2}}};
  EXPECT_EQ(missing_of(quorum, {0, 1}), (Ids{2, 3, 4}));
  EXPECT_EQ(missing_of(quorum, {2, 3, 4}), (Ids{0, 1}));
  EXPECT_EQ(missing_of(quorum, {0, 1, 4}), Ids{});
}

TEST(Quorums, APeerWithoutAVoteHelpsOnlyIfNobodyIsAbsent) {
  const Quorum three{{{0, 1, 2}}};
  EXPECT_EQ(three.missing_members({0}, {0, 2}), Ids{1});
  EXPECT_EQ(three.missing_members({0}, {0, 1, 2}), Ids{});
}

TEST(Quorums, APeerThatHasLeftIsNotMissing) {
  Quorum quorum{{{0, 1, 2}, {0, 1}}};
  quorum.remove(0);
  EXPECT_EQ(missing_of(quorum, {1}), Ids{});
  EXPECT_FALSE(quorum.has_empty_membership());
  quorum.remove(1);
  EXPECT_TRUE(quorum.has_empty_membership());
}

}  // namespace
}  // namespace gossamer::membership
