#include <gmock/gmock.h>

#include <cmath>
#include <cstdlib>

#include "peers/elastic/leader.h"
#include "peers/elastic/member.h"
#include "tests/peers/elastic/mortal_peers.h"

namespace gossamer::membership {
namespace {

using ::testing::ElementsAre;
using ::testing::FieldsAre;
using ::testing::IsEmpty;

constexpr StateId kFirstState{0, 7};

Ready ready_of(ClientId id, std::optional<StateId> state = kFirstState,
               std::optional<ClientId> suspect = {}) {
  return {id, "at:" + std::to_string(id), state, 0, suspect};
}

template <class Kind>
std::vector<Kind> orders_in(const Leader::Actions& actions) {
  std::vector<Kind> found;
  for (const Leader::Action& action : actions) {
    const auto* send = std::get_if<Leader::Send>(&action);
    if (send != nullptr && std::holds_alternative<Kind>(send->order))
      found.push_back(std::get<Kind>(send->order));
  }
  return found;
}

// Peers 0, 1 and 2 in membership 1.
Leader leader_of_three(std::size_t least = 2) {
  Leader leader(least, {0, 1, 2});
  for (const ClientId id : {0, 1, 2}) {
    leader.add_peer(id);
    leader.handle_answer(ready_of(id));
  }
  return leader;
}

Leader::Actions all_vote(Leader& leader, std::uint64_t last_checksum = 5) {
  EXPECT_THAT(leader.handle_answer(Vote{0, 1, 1, 5}), IsEmpty());
  EXPECT_THAT(leader.handle_answer(Vote{1, 1, 1, 5}), IsEmpty());
  return leader.handle_answer(Vote{2, 1, 1, last_checksum});
}

// GOSSAMER_SUM_SEEDS gives more.
TEST(Memberships, SurvivorsHoldTheMeanOfOneSetWheneverAPeerDies) {
  const char* const given = std::getenv("GOSSAMER_SUM_SEEDS");
  const std::uint64_t seeds = given != nullptr ? std::stoull(given) : 500;
  std::map<std::string, int> seen;
  for (std::uint64_t seed = 0; seed < seeds; ++seed)
    ASSERT_EQ(testing::tell_story_of_sums(seed, seen), "") << "seed " << seed;
  for (const char* event : {"call",
                            "ready",
                            "membership",
                            "state segment",
                            "segment",
                            "vote",
                            "verdict",
                            "death",
                            "hang",
                            "damage",
                            "restart",
                            "newcomer",
                            "missed verdict",
                            "smaller sum",
                            "left behind",
                            "gather",
                            "reduce_scatter",
                            "several under way",
                            "repeated with several under way",
                            "begun before the end",
                            "broadcast",
                            "broadcast without peer 0",
                            "vetoed mean",
                            "new residual",
                            "no majority"}) {
    EXPECT_GT(seen[event], 0) << event;
    RecordProperty(event, seen[event]);
  }
}

TEST(Memberships, ASumWithDifferentBitsDoesNotCount) {
  Leader leader = leader_of_three();
  const auto actions = all_vote(leader, 6);
  EXPECT_THAT(orders_in<Verdict>(actions), IsEmpty());
  EXPECT_EQ(orders_in<CallForReady>(actions).size(), 3U);
}

TEST(Memberships, AVerdictWaitsUntilItIsAllowed) {
  Leader leader = leader_of_three();
  leader.allow_steps_to(0);
  EXPECT_THAT(all_vote(leader), IsEmpty());
  EXPECT_EQ(orders_in<Verdict>(leader.allow_steps_to(1)).size(), 3U);
}

TEST(Memberships, ANewcomerEntersAfterTheNextVerdictBehindAMemberWithTheState) {
  Leader leader = leader_of_three();
  leader.add_peer(3);
  EXPECT_THAT(leader.handle_answer(ready_of(3, std::nullopt)), IsEmpty());
  const Verdict verdict = orders_in<Verdict>(all_vote(leader)).at(0);
  EXPECT_TRUE(verdict.is_last);
  leader.handle_answer(ready_of(0));  // with an old state
  leader.handle_answer(ready_of(1, verdict.state));
  const Membership formed = orders_in<Membership>(leader.handle_answer(ready_of(2, verdict.state))).at(0);
  EXPECT_THAT(formed.group.members, ElementsAre(1, 0, 2, 3));
  EXPECT_EQ(formed.group.number, 2U);
  EXPECT_TRUE(formed.copies);
}

TEST(Memberships, AnOldStateNeverReplacesALostOne) {
  Leader leader = leader_of_three(1);
  all_vote(leader);
  leader.add_peer(3);
  leader.handle_answer(ready_of(3));
  leader.peer_lost(0);
  leader.peer_lost(1);
  const auto actions = leader.peer_lost(2);
  ASSERT_EQ(actions.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<Leader::StateIsLost>(actions[0]));
}

TEST(Memberships, ALatecomerCannotReplaceTheStateThatTheDriverHandsOut) {
  Leader leader(1, {0});
  leader.set_first_state(kFirstState);
  for (const ClientId id : {0, 1}) leader.add_peer(id);
  leader.handle_answer(Ready{1, "late", StateId{9, 9}, 4});
  const Membership formed = orders_in<Membership>(leader.handle_answer(ready_of(0))).at(0);
  EXPECT_EQ(formed.state, kFirstState);
  EXPECT_TRUE(formed.copies);
}

// In membership 1 of three peers.
Member member_that_has_voted(ClientId id) {
  Member member(id);
  member.set_initial_state(kFirstState);
  member.handle_order(CallForReady{});
  member.on_listening("here");
  member.handle_order(Membership{{1, {0, 1, 2}, {"a", "b", "c"}}, kFirstState});
  member.on_connected();
  member.on_summed(5);
  return member;
}

TEST(Memberships, TheStateOutlivesAVerdictThatReachedNobody) {
  Leader leader = leader_of_three(1);
  all_vote(leader);
  for (const ClientId id : {0, 1, 2}) leader.peer_lost(id);
  Member member = member_that_has_voted(0);
  member.reconnected();
  member.handle_order(orders_in<CallForReady>(leader.add_peer(0)).at(0));
  const Membership formed = orders_in<Membership>(leader.handle_answer(member.on_listening("there"))).at(0);
  EXPECT_FALSE(formed.copies);
  member.handle_order(formed);
  EXPECT_EQ(member.duty(), Member::Duty::apply);
  EXPECT_EQ(member.state(), kFirstState.next(5));
}

// Peer 2 is absent, and may have applied the sum.
TEST(Memberships, ANewLeaderCountsASumUnlessItCannotHaveHadAVerdict) {
  const auto state_after = [](bool was_called, Round allowed) {
    Leader leader(1, {0, 1});
    leader.allow_steps_to(allowed);
    Leader::Actions actions;
    for (const ClientId id : {0, 1}) {
      Member member = member_that_has_voted(id);
      if (was_called && id == 1) member.handle_order(CallForReady{});
      member.reconnected();
      member.handle_order(orders_in<CallForReady>(leader.add_peer(id)).at(0));
      actions = leader.handle_answer(decode_answer(encode(0, member.on_listening("there"))).value());
    }
    return orders_in<Membership>(actions).at(0).state;
  };
  EXPECT_EQ(state_after(false, 1), kFirstState.next(5));
  EXPECT_EQ(state_after(true, 1), kFirstState);
  EXPECT_EQ(state_after(false, 0), kFirstState);
}

TEST(Memberships, ThePeerThatAllBrokenLinksHaveInCommonIsExpelled) {
  Leader leader = leader_of_three();
  Leader::Actions actions;
  for (const auto& [witness, suspect] : {std::pair{0, 1}, {1, 2}, {1, 0}}) {
    leader.handle_answer(ready_of(witness, kFirstState, suspect));
    leader.handle_answer(ready_of((witness + 1) % 3));
    actions = leader.handle_answer(ready_of((witness + 2) % 3));
  }
  EXPECT_EQ(std::get<Leader::Expel>(actions.at(0)).client, 1);
  EXPECT_THAT(orders_in<Membership>(actions).at(0).group.members, ElementsAre(0, 2));
  EXPECT_THAT(leader.handle_answer(ready_of(1)), IsEmpty());
}

TEST(Memberships, AMemberAppliesOnlyTheSumThatItHasVotedFor) {
  Member member(0);
  member.set_initial_state(kFirstState);
  member.handle_order(CallForReady{});
  member.on_listening("here");
  member.handle_order(Membership{{4, {0}, {"here"}}, kFirstState});
  member.on_connected();
  member.handle_order(Verdict{4, {1, 9}});
  EXPECT_EQ(member.duty(), Member::Duty::sum);
  member.on_summed(1);
  member.handle_order(Verdict{3, {1, 9}});
  member.handle_order(Verdict{4, {2, 9}});
  EXPECT_EQ(member.duty(), Member::Duty::wait);
  member.handle_order(Verdict{4, {1, 9}});
  member.handle_order(CallForReady{});
  EXPECT_EQ(member.duty(), Member::Duty::apply);
  member.on_applied();
  EXPECT_EQ(member.duty(), Member::Duty::listen);
}

TEST(Memberships, AMemberKeepsTheQuorumOfItsOwnState) {
  Member member(0);
  member.set_initial_state(kFirstState);
  member.handle_order(CallForReady{});
  member.on_listening("here");
  const Quorum before{{{0, 1, 2}, {0, 1}}};
  member.handle_order(Membership{{2, {0, 1}, {"a", "b"}}, kFirstState, false, before});
  member.on_connected();
  member.handle_order(Warning{"no call"});
  EXPECT_EQ(member.duty(), Member::Duty::sum);
  EXPECT_EQ(Member(member).on_listening("here").quorum, before);
  member.on_summed(5);
  member.handle_order(Verdict{2, kFirstState.next(5)});
  member.handle_order(ShrunkQuorum{kFirstState.next(5).next(5), {{{0}}}});
  EXPECT_EQ(Member(member).on_listening("here").quorum, (Quorum{{{0, 1}}}));
  member.handle_order(ShrunkQuorum{kFirstState.next(5), {{{0}}}});
  EXPECT_EQ(member.on_listening("here").quorum, Quorum{{{0}}});
}

TEST(Memberships, AnswersArriveAsTheyWereSent) {
  const auto passed = [](const auto& answer) {
    return std::get<std::decay_t<decltype(answer)>>(decode_answer(encode(0, answer)).value());
  };
  const Quorum quorum{{{0, 1}, {1}}};
  const Ready ready = passed(Ready{1, "here", StateId{2, 3}, 4, 0, StateId{3, 5}, quorum});
  EXPECT_THAT(ready, FieldsAre(1, "here", (StateId{2, 3}), 4U, 0, (StateId{3, 5}), quorum));
  EXPECT_THAT(passed(Vote{1, 2, 3, 4, 5, "a = 1"}), FieldsAre(1, 2U, 3, 4U, 5, "a = 1"));
  EXPECT_THAT(passed(Introduction{1, 4, 3, 2, true, "a = 1", true, 9}),
              FieldsAre(1, 4, 3, 2, true, "a = 1", true, 9));
  EXPECT_THAT(passed(LoopBlocked{1, true}), FieldsAre(1, true));
}

TEST(Memberships, TheLongestTermsFitIntoAMessage) {
  const std::string terms(kMostTermsBytes, 'a');
  EXPECT_TRUE(decode_answer(encode(0, Vote{0, 1, 1, 1, 1, terms})).ok());
  EXPECT_TRUE(decode_answer(encode(0, Introduction{0, 1, 1, 0, false, terms})).ok());
}

TEST(Memberships, InvalidOrdersAreRefused) {
  const Membership formed{{1, {2, 0}, {"b", "a"}}, kFirstState};
  EXPECT_TRUE(decode_order(encode(0, 0, formed)).ok());
  EXPECT_FALSE(decode_order(encode(0, 1, formed)).ok());
  const std::vector<Order> invalid{Membership{{0, {0}, {"a"}}, kFirstState},
                                   Membership{{UINT64_MAX, {0}, {"a"}}, kFirstState},
                                   Membership{{1, {0}, {"a"}}, {-1, 0}},
                                   Membership{{1, {}, {}}, kFirstState},
                                   Membership{{1, {0, 0}, {"a"}}, kFirstState},
                                   Membership{{1, {-1, 0}, {"a", "b"}}, kFirstState},
                                   Membership{{1, {INT64_MAX, 0}, {"a", "b"}}, kFirstState},
                                   Membership{{1, {3, 0}, {"a"}}, kFirstState},
                                   Membership{{1, {3, 0}, {"", "a"}}, kFirstState},
                                   Membership{{1, {0}, {"a"}}, kFirstState, false, Quorum{{{0, -1}}}},
                                   ShrunkQuorum{kFirstState, Quorum{{{0, INT64_MAX}}}},
                                   Verdict{1, {INT64_MAX, 0}},
                                   Verdict{UINT64_MAX, {1, 0}}};
  for (std::size_t i = 0; i < invalid.size(); ++i)
    EXPECT_FALSE(decode_order(encode(0, 0, invalid[i])).ok()) << i;
}

TEST(Memberships, InvalidAnswersAreRefused) {
  const std::vector<Answer> invalid{
      Ready{0, ""},
      Ready{0, "a b"},
      Ready{0, std::string(257, 'a')},
      Ready{0, "a", StateId{INT64_MAX, 0}},
      Ready{0, "a", kFirstState, UINT64_MAX},
      Ready{0, "a", kFirstState, 1, -1},
      Ready{0, "a", std::nullopt, 1, std::nullopt, StateId{1, 0}},
      Ready{0, "a", kFirstState, 1, std::nullopt, StateId{2, 0}},
      Ready{0, "a", kFirstState, 1, std::nullopt, std::nullopt, Quorum{{{0, -1}}}},
      Vote{0, UINT64_MAX, 1, 0},
      Vote{0, 1, -1, 0},
      Vote{0, 1, 1, 0, -1},
      Introduction{0, kMostLoopPeers + 1, 1, 0, false, ""},
      Introduction{2, 2, 1, 0, false, ""},
      Introduction{0, 2, 0, 0, false, ""},
      Introduction{0, 2, 3, 0, false, ""},
      Introduction{0, 2, 1, -1, false, ""},
      Introduction{0, 2, 1, 0, false, "", false, -1},
      Introduction{0, 2, 1, 0, false, "", false, std::nan("")}};
  for (std::size_t i = 0; i < invalid.size(); ++i)
    EXPECT_FALSE(decode_answer(encode(0, invalid[i])).ok()) << i;
}

}  // namespace
}  // namespace gossamer::membership
