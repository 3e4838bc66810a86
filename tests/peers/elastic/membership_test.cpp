#include <gmock/gmock.h>

#include <cstdlib>

#include "peers/elastic/leader.h"
#include "peers/elastic/member.h"
#include "tests/peers/elastic/mortal_peers.h"

namespace gossamer::membership {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr Mark kFirstMark{0, 7};

Ready ready_of(ClientId id, std::optional<Mark> state = kFirstMark, std::optional<ClientId> suspect = {}) {
  return {id, "at:" + std::to_string(id), state, 0, suspect};
}

template <class Kind>
std::vector<Kind> orders_in(const Keeper::Actions& actions) {
  std::vector<Kind> found;
  for (const Keeper::Action& action : actions) {
    const auto* send = std::get_if<Keeper::Send>(&action);
    if (send != nullptr && std::holds_alternative<Kind>(send->order))
      found.push_back(std::get<Kind>(send->order));
  }
  return found;
}

// Peers 0, 1 and 2 in membership 1.
Keeper keeper_of_three(std::size_t least = 2) {
  Keeper keeper(least, {0, 1, 2});
  for (const ClientId id : {0, 1, 2}) {
    keeper.came(id);
    keeper.heard(ready_of(id));
  }
  return keeper;
}

Keeper::Actions all_vote(Keeper& keeper, std::uint64_t last_checksum = 5) {
  EXPECT_THAT(keeper.heard(Vote{0, 1, 1, 5}), IsEmpty());
  EXPECT_THAT(keeper.heard(Vote{1, 1, 1, 5}), IsEmpty());
  return keeper.heard(Vote{2, 1, 1, last_checksum});
}

// GOSSAMER_SUM_SEEDS gives more.
TEST(Memberships, SurvivorsHoldTheMeanOfOneSetWheneverAPeerDies) {
  const char* const given = std::getenv("GOSSAMER_SUM_SEEDS");
  const std::uint64_t seeds = given != nullptr ? std::stoull(given) : 500;
  std::map<std::string, int> seen;
  for (std::uint64_t seed = 0; seed < seeds; ++seed)
    ASSERT_EQ(testing::tell_story_of_sums(seed, seen), "") << "seed " << seed;
  for (const char* event : {"call", "ready", "membership", "state segment", "segment", "vote", "verdict",
                            "death", "hang", "damage", "restart", "newcomer", "missed verdict", "smaller sum",
                            "left behind", "gather", "reduce_scatter"}) {
    EXPECT_GT(seen[event], 0) << event;
    RecordProperty(event, seen[event]);
  }
}

TEST(Memberships, ASumWithDifferentBitsDoesNotCount) {
  Keeper keeper = keeper_of_three();
  const auto actions = all_vote(keeper, 6);
  EXPECT_THAT(orders_in<Verdict>(actions), IsEmpty());
  EXPECT_EQ(orders_in<Call>(actions).size(), 3U);
}

TEST(Memberships, AVerdictWaitsUntilItIsAllowed) {
  Keeper keeper = keeper_of_three();
  keeper.allow(0);
  EXPECT_THAT(all_vote(keeper), IsEmpty());
  EXPECT_EQ(orders_in<Verdict>(keeper.allow(1)).size(), 3U);
}

TEST(Memberships, ANewcomerEntersAfterTheNextVerdictBehindAMemberWithTheState) {
  Keeper keeper = keeper_of_three();
  keeper.came(3);
  EXPECT_THAT(keeper.heard(ready_of(3, std::nullopt)), IsEmpty());
  const Verdict verdict = orders_in<Verdict>(all_vote(keeper)).at(0);
  EXPECT_TRUE(verdict.is_last);
  keeper.heard(ready_of(0));  // with an old state
  keeper.heard(ready_of(1, verdict.state));
  const Membership formed = orders_in<Membership>(keeper.heard(ready_of(2, verdict.state))).at(0);
  EXPECT_THAT(formed.group.members, ElementsAre(1, 0, 2, 3));
  EXPECT_EQ(formed.group.number, 2U);
  EXPECT_TRUE(formed.copies);
}

TEST(Memberships, AnOldStateNeverReplacesALostOne) {
  Keeper keeper = keeper_of_three(1);
  all_vote(keeper);
  keeper.came(3);
  keeper.heard(ready_of(3));
  keeper.lost(0);
  keeper.lost(1);
  const auto actions = keeper.lost(2);
  ASSERT_EQ(actions.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<Keeper::StateIsLost>(actions[0]));
}

TEST(Memberships, ALatecomerCannotReplaceTheStateThatTheDriverHandsOut) {
  Keeper keeper(1, {0});
  keeper.begin_with(kFirstMark);
  for (const ClientId id : {0, 1}) keeper.came(id);
  keeper.heard(Ready{1, "late", Mark{9, 9}, 4});
  const Membership formed = orders_in<Membership>(keeper.heard(ready_of(0))).at(0);
  EXPECT_EQ(formed.state, kFirstMark);
  EXPECT_TRUE(formed.copies);
}

// In membership 1 of three peers.
Member member_that_has_voted(ClientId id) {
  Member member(id);
  member.hold(kFirstMark);
  member.heard(Call{});
  member.listening("here");
  member.heard(Membership{{1, {0, 1, 2}, {"a", "b", "c"}}, kFirstMark});
  member.connected();
  member.summed(5);
  return member;
}

TEST(Memberships, TheStateOutlivesAVerdictThatReachedNobody) {
  Keeper keeper = keeper_of_three(1);
  all_vote(keeper);
  for (const ClientId id : {0, 1, 2}) keeper.lost(id);
  Member member = member_that_has_voted(0);
  member.reconnected();
  member.heard(orders_in<Call>(keeper.came(0)).at(0));
  const Membership formed = orders_in<Membership>(keeper.heard(member.listening("there"))).at(0);
  EXPECT_FALSE(formed.copies);
  member.heard(formed);
  EXPECT_EQ(member.duty(), Member::Duty::apply);
  EXPECT_EQ(member.state(), kFirstMark.next(5));
}

// Peer 2 is absent, and may have applied the sum.
TEST(Memberships, ANewKeeperCountsASumUnlessItCannotHaveHadAVerdict) {
  const auto state_after = [](bool was_called, Round allowed) {
    Keeper keeper(1, {0, 1});
    keeper.allow(allowed);
    Keeper::Actions actions;
    for (const ClientId id : {0, 1}) {
      Member member = member_that_has_voted(id);
      if (was_called && id == 1) member.heard(Call{});
      member.reconnected();
      member.heard(orders_in<Call>(keeper.came(id)).at(0));
      actions = keeper.heard(decode_answer(encode(0, member.listening("there"))).value());
    }
    return orders_in<Membership>(actions).at(0).state;
  };
  EXPECT_EQ(state_after(false, 1), kFirstMark.next(5));
  EXPECT_EQ(state_after(true, 1), kFirstMark);
  EXPECT_EQ(state_after(false, 0), kFirstMark);
}

TEST(Memberships, ThePeerThatAllBrokenLinksHaveInCommonIsExpelled) {
  Keeper keeper = keeper_of_three();
  Keeper::Actions actions;
  for (const auto& [witness, suspect] : {std::pair{0, 1}, {1, 2}, {1, 0}}) {
    keeper.heard(ready_of(witness, kFirstMark, suspect));
    keeper.heard(ready_of((witness + 1) % 3));
    actions = keeper.heard(ready_of((witness + 2) % 3));
  }
  EXPECT_EQ(std::get<Keeper::Expel>(actions.at(0)).client, 1);
  EXPECT_THAT(orders_in<Membership>(actions).at(0).group.members, ElementsAre(0, 2));
  EXPECT_THAT(keeper.heard(ready_of(1)), IsEmpty());
}

TEST(Memberships, AMemberAppliesOnlyTheSumThatItHasVotedFor) {
  Member member(0);
  member.hold(kFirstMark);
  member.heard(Call{});
  member.listening("here");
  member.heard(Membership{{4, {0}, {"here"}}, kFirstMark});
  member.connected();
  member.heard(Verdict{4, {1, 9}});
  EXPECT_EQ(member.duty(), Member::Duty::sum);
  member.summed(1);
  member.heard(Verdict{3, {1, 9}});
  member.heard(Verdict{4, {2, 9}});
  EXPECT_EQ(member.duty(), Member::Duty::wait);
  member.heard(Verdict{4, {1, 9}});
  member.heard(Call{});
  EXPECT_EQ(member.duty(), Member::Duty::apply);
  member.applied();
  EXPECT_EQ(member.duty(), Member::Duty::listen);
}

TEST(Memberships, InvalidFramesAreRefused) {
  const Membership formed{{1, {2, 0}, {"b", "a"}}, kFirstMark};
  EXPECT_TRUE(decode_order(encode(0, 0, formed)).ok());
  EXPECT_FALSE(decode_order(encode(0, 1, formed)).ok());
  Frame frame = encode(0, 0, formed);
  frame.header.samples = 3;
  EXPECT_FALSE(decode_order(frame).ok());
  EXPECT_FALSE(decode_order(encode(0, 0, Verdict{1, {INT64_MAX, 0}})).ok());
  for (const std::string& address : {std::string(), std::string("a b"), std::string(257, 'a')})
    EXPECT_FALSE(decode_answer(encode(0, Ready{0, address})).ok());
}

}  // namespace
}  // namespace gossamer::membership
