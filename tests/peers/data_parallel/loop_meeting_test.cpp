#include "peers/data_parallel/loop_meeting.h"

#include <gmock/gmock.h>

#include "tests/comms/scripted_transport.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;
using membership::Quorum;
using membership::StateId;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Peer K has rank K + 1, in a group of three.
class LoopMeetings : public ::testing::Test {
 protected:
  void say(ClientId peer, const Frame& frame) {
    meeting_.handle_received(Message{rank_of(peer), frame}, now_);
  }
  void lose(ClientId peer) {
    meeting_.handle_received(Fault{FaultKind::disconnected, "gone", rank_of(peer)}, now_);
  }
  void pass(LoopMeeting::Clock::duration time) {
    meeting_.handle_received(Fault{FaultKind::timeout, ""}, now_ += time);
  }

  void come(ClientId peer, bool is_running = false, const std::string& terms = "a = 1") {
    say(peer, encode_hello(0, peer, loop_hello(plain_)));
    say(peer, membership::encode(0, membership::Introduction{peer, 3, 1, 0, is_running, terms,
                                                             needs_majority_, stuck_timeout_s_}));
  }
  void ready(ClientId peer, StateId state, std::uint64_t number = 0, const Quorum& quorum = {}) {
    say(peer, membership::encode(0, membership::Ready{peer, "there", state, number, {}, {}, quorum}));
  }
  // With the state of step 40 in a membership of all three.
  void come_back(ClientId peer) {
    come(peer, true);
    ready(peer, {40, 9}, 3, {{{0, 1, 2}}});
  }
  void leave(ClientId peer) { say(peer, encode_text(FrameType::leave, 0, peer, "done")); }
  void waits(ClientId peer, bool is_blocked = true) {
    say(peer, membership::encode(0, membership::LoopBlocked{peer, is_blocked}));
  }
  // The members answer a call, and their next membership gets a verdict.
  void step_with(const std::vector<ClientId>& members) {
    for (const ClientId peer : members) ready(peer, state_, 1);
    const std::uint64_t number = last_membership(members[0]).group.number;
    state_ = state_.next(5);
    for (const ClientId peer : members)
      say(peer, membership::encode(0, membership::Vote{peer, number, state_.step, 5}));
  }
  void begin() {
    for (const ClientId peer : {0, 1, 2}) come(peer);
    for (const ClientId peer : {0, 1, 2}) ready(peer, {0, 7});
  }
  void vote(ClientId peer, std::int64_t seniority, const std::string& terms) {
    say(peer, membership::encode(0, membership::Vote{peer, 1, 1, 5, seniority, terms}));
  }

  std::int64_t count(FrameType type, ClientId peer) const { return transport_.count(type, rank_of(peer)); }
  template <class Kind>
  std::int64_t orders(ClientId peer) const {
    return std::ranges::count_if(transport_.sent, [&](const Message& message) {
      const auto order = membership::decode_order(message.frame);
      return message.from == rank_of(peer) && order && std::holds_alternative<Kind>(order.value());
    });
  }
  std::vector<std::string> warnings(ClientId peer) const {
    std::vector<std::string> texts;
    for (const Message& message : transport_.sent) {
      const auto order = membership::decode_order(message.frame);
      const auto* warning = order ? std::get_if<membership::Warning>(&order.value()) : nullptr;
      if (warning != nullptr && message.from == rank_of(peer)) texts.push_back(warning->text);
    }
    return texts;
  }
  Frame last(ClientId peer) const {
    const auto& sent = transport_.sent;
    return std::find_if(sent.rbegin(), sent.rend(), [&](auto& one) { return one.from == rank_of(peer); })
        ->frame;
  }
  std::string last_text(ClientId peer) const { return decode_text(last(peer)).value(); }
  membership::Membership last_membership(ClientId peer) const {
    return std::get<membership::Membership>(membership::decode_order(last(peer)).value());
  }

  bool needs_majority_ = false;
  double stuck_timeout_s_ = 1800;
  StateId state_{0, 7};

 private:
  static Rank rank_of(ClientId peer) { return static_cast<Rank>(peer + 1); }

  const Options plain_ = server_options({});
  ScriptedTransport transport_;
  LoopMeeting meeting_{plain_, transport_, 60s};
  LoopMeeting::Clock::time_point now_{};
};

TEST_F(LoopMeetings, FreshPeersDoNotBeginWithoutAll) {
  come(0);
  come(1);
  come(2, false, "a = 2");
  EXPECT_EQ(last_text(2), "a = 2 here, 1 at peer 0");
  lose(1);
  pass(59s);
  EXPECT_EQ(orders<membership::CallForReady>(0), 0);
  pass(2s);
  EXPECT_EQ(last_text(0),
            "only 1 of data.clients = 3 peers are connected after client.server_timeout_s = 60");
}

TEST_F(LoopMeetings, ARestartedHostTakesTheStateOfThoseWhoHaveTrained) {
  come(0);
  pass(30s);
  come(2, true);
  pass(LoopMeeting::kGrace / 2);
  EXPECT_EQ(orders<membership::CallForReady>(0), 0);
  pass(LoopMeeting::kGrace);
  ready(0, {0, 1});
  ready(2, {40, 9}, 3);
  EXPECT_EQ(last_membership(0).group.members, (std::vector<ClientId>{2, 0}));
  EXPECT_EQ(last_membership(0).state, (StateId{40, 9}));
}

TEST_F(LoopMeetings, APeerOfAnOlderProtocolIsRefused) {
  Hello old = loop_hello(server_options({}));
  --old.version;
  say(0, encode_hello(0, 0, old));
  EXPECT_EQ(last(0).header.type, FrameType::refuse);
  EXPECT_NE(last_text(0).find("version " + std::to_string(old.version)), std::string::npos) << last_text(0);
}

TEST_F(LoopMeetings, AllHearOnceThatTheLastMemberHasTheState) {
  using membership::StateCopied;
  begin();
  for (const StateCopied& one : {StateCopied{0, 1}, StateCopied{1, 1}, StateCopied{1, 1}, StateCopied{2, 7}})
    say(one.from, membership::encode(0, one));
  EXPECT_EQ(orders<StateCopied>(0), 0);
  for (int time = 0; time < 2; ++time) say(2, membership::encode(0, StateCopied{2, 1}));
  for (const ClientId peer : {0, 1, 2}) EXPECT_EQ(orders<StateCopied>(peer), 1);
}

TEST_F(LoopMeetings, APeerWithoutAModelIsSentAway) {
  come(0);
  say(0, membership::encode(0, membership::Ready{0, "there"}));
  EXPECT_EQ(last_text(0), "it has no model");
}

TEST_F(LoopMeetings, TheTermsOfARunningPeerHold) {
  come(0, false, "a = 1\nb = 2");
  come(1, true);
  EXPECT_EQ(last_text(0), "b = 2 here, missing at peer 1");
  EXPECT_EQ(count(FrameType::refuse, 1), 0);
}

TEST_F(LoopMeetings, OneVeteranOutvotesTwoNewcomersAndTheSumDoesNotCount) {
  begin();
  vote(0, 0, "lr = 1");
  vote(2, 9, "lr = 2");
  vote(1, 0, "lr = 1");
  EXPECT_EQ(count(FrameType::finish, 0) + count(FrameType::finish, 1), 2);
  EXPECT_TRUE(std::holds_alternative<membership::CallForReady>(membership::decode_order(last(2)).value()));
  EXPECT_EQ(orders<membership::Verdict>(2), 0);
}

TEST_F(LoopMeetings, ANewcomerThatOutlivesTheGroupWaitsForTheNextOne) {
  begin();
  lose(2);
  come(2);
  ready(2, {0, 8});
  lose(0);
  lose(1);
  pass(30s);
  EXPECT_EQ(orders<membership::Membership>(2), 1);
  for (const ClientId peer : {0, 1}) come(peer);
  for (const ClientId peer : {0, 1}) ready(peer, {0, 3});
  EXPECT_EQ(last_membership(2).state, (StateId{0, 3}));
}

TEST_F(LoopMeetings, ALatePeerFoundsNoGroup) {
  come_back(0);
  pass(2s);
  pass(11s);
  pass(11s);
  EXPECT_THAT(warnings(0), ElementsAre(HasSubstr("start peers 1, 2 again")));
  pass(40s);
  EXPECT_EQ(last_text(0),
            "no majority of the group's last members is here after client.server_timeout_s = 60; start peers "
            "1, 2 again, or all peers from a checkpoint");
  EXPECT_EQ(orders<membership::Membership>(0), 0);
}

TEST_F(LoopMeetings, AMajorityFoundsTheGroupAgain) {
  come_back(2);
  pass(30s);
  come_back(1);
  EXPECT_THAT(last_membership(2).group.members, ElementsAre(1, 2));
}

// Peer 1 may have finished in a later membership with peer 2.
TEST_F(LoopMeetings, ARestartedPeerHelpsToFoundAGroupOnlyIfAllAreThere) {
  come_back(0);
  come(2);
  ready(2, {0, 2});
  pass(2s);
  EXPECT_EQ(orders<membership::Membership>(0), 0);
  come(1);
  ready(1, {0, 1});
  EXPECT_EQ(last_membership(1).state, (StateId{40, 9}));
}

TEST_F(LoopMeetings, ARestartedPeerDoesNotBeginAloneWhenALatePeerGivesUp) {
  come_back(0);
  come(2);
  ready(2, {0, 2});
  pass(2s);
  leave(0);
  pass(2s);
  EXPECT_EQ(orders<membership::Membership>(2), 0);
}

TEST_F(LoopMeetings, ANewcomerThatNeverGotTheStateDoesNotBeginAlone) {
  come_back(0);
  come_back(1);
  come(2);
  ready(2, {0, 2});
  lose(0);
  ready(2, {0, 2});
  lose(1);
  pass(2s);
  EXPECT_EQ(orders<membership::Membership>(2), 1);
}

TEST_F(LoopMeetings, TheMostStepsWinOverMembershipsWithoutAVerdict) {
  come(0, true);
  ready(0, {30, 8}, 7, {{{0, 1, 2}}});
  come_back(1);
  come_back(2);
  EXPECT_EQ(last_membership(0).state, (StateId{40, 9}));
}

// The lost peer may have been in the first membership of an earlier meeting point.
TEST_F(LoopMeetings, FreshPeersDoNotBeginIfOneIsLostBeforeTheFirstMembership) {
  for (const ClientId peer : {0, 1, 2}) come(peer);
  for (const ClientId peer : {1, 2}) ready(peer, {0, 7});
  lose(0);
  pass(2s);
  EXPECT_EQ(orders<membership::Membership>(1), 0);
  come(0);
  ready(0, {0, 7});
  EXPECT_THAT(last_membership(1).group.members, ElementsAre(0, 1, 2));
}

TEST_F(LoopMeetings, ASumDoesNotCountIfOneOfItsMembersHasRepeatedIt) {
  const StateId state{40, 9};
  come(0, true);
  say(0, membership::encode(0, membership::Ready{0, "there", state, 3, {}, state.next(5), {{{0, 1, 2}}}}));
  come(1, true);
  ready(1, state, 4, {{{0, 1, 2}, {1, 2}}});
  pass(2s);
  EXPECT_EQ(last_membership(0).state, state);
}

TEST_F(LoopMeetings, ByDefaultOnePeerGoesOn) {
  begin();
  lose(0);
  lose(1);
  step_with({2});
  EXPECT_EQ(orders<membership::Verdict>(2), 1);
}

TEST_F(LoopMeetings, AMajorityShrinksWithEachVerdict) {
  needs_majority_ = true;
  begin();
  lose(0);
  step_with({1, 2});
  lose(2);
  step_with({1});
  EXPECT_EQ(orders<membership::Verdict>(1), 2);
}

TEST_F(LoopMeetings, AMinorityWaitsForARestart) {
  needs_majority_ = true;
  begin();
  lose(0);
  step_with({1, 2});
  lose(1);
  ready(2, state_, 2);
  pass(59s);
  EXPECT_EQ(orders<membership::Membership>(2), 2);
  come(1);
  ready(1, {0, 1});
  EXPECT_THAT(last_membership(2).group.members, ElementsAre(2, 1));
}

TEST_F(LoopMeetings, AMembershipWithoutAVerdictDoesNotShrinkTheMajority) {
  needs_majority_ = true;
  begin();
  lose(2);
  for (const ClientId peer : {0, 1}) ready(peer, state_, 1);
  lose(1);
  ready(0, state_, 2);
  pass(61s);
  EXPECT_THAT(last_text(0), HasSubstr("start peers 1, 2 again; with topology.min_peers"));
}

TEST_F(LoopMeetings, APeerThatIsHereAndComputesIsNotMissing) {
  needs_majority_ = true;
  begin();
  lose(0);
  lose(1);
  ready(2, state_, 1);
  come(1, true);
  pass(100s);
  ready(1, state_, 1);
  EXPECT_THAT(last_membership(2).group.members, ElementsAre(1, 2));
}

TEST_F(LoopMeetings, PeersThatCloseShrinkTheGroup) {
  needs_majority_ = true;
  begin();
  leave(0);
  leave(1);
  EXPECT_EQ(std::get<membership::ShrunkQuorum>(membership::decode_order(last(2)).value()).quorum,
            Quorum{{{2}}});
  step_with({2});
  EXPECT_EQ(orders<membership::Verdict>(2), 1);
}

TEST_F(LoopMeetings, APeerThatReturnsAsTheOthersCloseIsSentAway) {
  begin();
  lose(0);
  step_with({1, 2});
  come(0, true);
  ready(0, {0, 7}, 1, {{{0, 1, 2}}});
  leave(1);
  leave(2);
  EXPECT_EQ(last_text(0), "the other members have gone on without it, and have all left");
}

TEST_F(LoopMeetings, AStuckPeerIsNamedOncePerWaitAndThenExpelled) {
  begin();
  for (const ClientId peer : {0, 2}) waits(peer);
  pass(29s);
  EXPECT_THAT(warnings(0), IsEmpty());
  pass(2s);
  pass(1700s);
  for (const ClientId peer : {0, 1, 2})
    EXPECT_THAT(warnings(peer), ElementsAre(HasSubstr("has waited 30 s for the loop of peer 1;")));
  for (const ClientId peer : {0, 2}) waits(peer, false);
  for (const ClientId peer : {0, 2}) waits(peer);
  pass(1799s);
  EXPECT_EQ(warnings(0).size(), 2U);
  EXPECT_EQ(count(FrameType::finish, 1), 0);
  pass(2s);
  EXPECT_THAT(last_text(1), HasSubstr("topology.stuck_timeout_s = 1800"));
  step_with({0, 2});
  EXPECT_EQ(orders<membership::Verdict>(0), 1);
}

TEST_F(LoopMeetings, WithoutALimitAStuckPeerIsOnlyNamed) {
  stuck_timeout_s_ = 0;
  begin();
  waits(0);
  pass(100h);
  EXPECT_THAT(warnings(0), ElementsAre("the group has waited 30 s for the loop of peers 1, 2"));
  EXPECT_EQ(count(FrameType::finish, 1), 0);
}

TEST_F(LoopMeetings, ALongAllReduceMakesNobodyStuck) {
  begin();
  for (const ClientId peer : {0, 1, 2}) waits(peer);
  pass(100h);
  EXPECT_THAT(warnings(0), IsEmpty());
  EXPECT_EQ(count(FrameType::finish, 0), 0);
}

TEST_F(LoopMeetings, ANewcomerMakesNobodyStuckButCanBeStuckOnceItIsAdmitted) {
  begin();
  lose(2);
  come(2);
  ready(2, {0, 2});
  waits(2);
  pass(1h);
  EXPECT_THAT(warnings(2), ElementsAre("waiting to join after the group's next all-reduce"));
  EXPECT_THAT(warnings(0), IsEmpty());
  for (const ClientId peer : {0, 1}) ready(peer, state_, 1);
  waits(2, false);
  for (const ClientId peer : {0, 1}) waits(peer);
  pass(1h);
  EXPECT_THAT(last_text(2), HasSubstr("its loop is stuck"));
}

TEST_F(LoopMeetings, AStuckPeerDoesNotBlockANewMeetingPointForEver) {
  come(0, true);
  for (const ClientId peer : {1, 2}) come_back(peer);
  for (const ClientId peer : {1, 2}) waits(peer);
  pass(1h);
  EXPECT_THAT(last_text(0), HasSubstr("its loop is stuck"));
  pass(0s);
  EXPECT_THAT(last_membership(1).group.members, ElementsAre(1, 2));
}

}  // namespace
}  // namespace gossamer
