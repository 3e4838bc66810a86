#include "peers/data_parallel/loop_meeting.h"

#include <gtest/gtest.h>

#include "tests/comms/scripted_transport.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;
using membership::StateId;

// Peer K has rank K + 1, in a group of three.
class LoopMeetings : public testing::Test {
 protected:
  void say(ClientId peer, const Frame& frame) { meeting_.take(Message{rank_of(peer), frame}, now_); }
  void lose(ClientId peer) { meeting_.take(Fault{FaultKind::disconnected, "gone", rank_of(peer)}, now_); }
  void pass(LoopMeeting::Clock::duration time) { meeting_.take(Fault{FaultKind::timeout, ""}, now_ += time); }

  void come(ClientId peer, bool is_running = false, const std::string& terms = "a = 1") {
    say(peer, encode_hello(0, peer, loop_hello(plain_)));
    say(peer, membership::encode(0, membership::Introduction{peer, 3, 1, 0, is_running, terms}));
  }
  void ready(ClientId peer, StateId state, std::uint64_t number = 0) {
    say(peer, membership::encode(0, membership::Ready{peer, "there", state, number}));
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
  Frame last(ClientId peer) const {
    const auto& sent = transport_.sent;
    return std::find_if(sent.rbegin(), sent.rend(), [&](auto& one) { return one.from == rank_of(peer); })
        ->frame;
  }
  std::string last_text(ClientId peer) const { return decode_text(last(peer)).value(); }
  membership::Membership last_membership(ClientId peer) const {
    return std::get<membership::Membership>(membership::decode_order(last(peer)).value());
  }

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
  EXPECT_EQ(orders<membership::Call>(0), 0);
  pass(2s);
  EXPECT_EQ(last_text(0), "only 1 of data.clients = 3 peers are here after client.server_timeout_s = 60");
}

TEST_F(LoopMeetings, ARestartedHostTakesTheStateOfThoseWhoHaveTrained) {
  come(0);
  pass(30s);
  come(2, true);
  pass(LoopMeeting::kGrace / 2);
  EXPECT_EQ(orders<membership::Call>(0), 0);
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
  EXPECT_TRUE(std::holds_alternative<membership::Call>(membership::decode_order(last(2)).value()));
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

}  // namespace
}  // namespace gossamer
