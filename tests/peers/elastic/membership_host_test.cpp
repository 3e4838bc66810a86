#include "peers/elastic/membership_host.h"

#include <gmock/gmock.h>

#include "tests/comms/scripted_transport.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

// An owner that notes its calls. Peers 0 and 1 are admitted and added.
class HostedMembers : public ::testing::Test, private MembershipHost::Owner {
 protected:
  HostedMembers() {
    for (const ClientId client : {0, 1}) {
      EXPECT_TRUE(greet(client, 1));
      host_.add(client);
    }
    calls_.clear();
  }

  bool greet(ClientId client, std::uint64_t attempt) {
    return host_.admit({client, {}, {static_cast<Rank>(client) + 1, encode_hello(0, client, {}, attempt)}});
  }
  void be_ready(ClientId client, membership::StateId state = {}) {
    host_.handle_frame(membership::encode(0, membership::Ready{client, "there", state}));
  }

  const Options options_ = server_options({});
  const ParameterLayout layout_{{{"w", {1}, 0, 1, TensorRole::parameter}}};
  ScriptedTransport transport_;
  Connections connections_{options_, layout_, transport_, {.population = 2}};
  MembershipHost host_{*this, connections_, 0};
  std::vector<std::string> calls_;

 private:
  void tell(ClientId client, const Frame& frame) override { connections_.send(client, frame); }
  void expel(ClientId client, const std::string& reason) override {
    calls_.emplace_back("expel");
    host_.dismiss(client, reason);
  }
  void forget(ClientId client, const std::string& /*reason*/, bool is_loss) override {
    calls_.push_back((is_loss ? "lost " : "left ") + std::to_string(client));
  }
  void enter(const membership::Membership& formed) override {
    calls_.push_back("enter " + std::to_string(formed.group.members.size()));
  }
  void lose_state() override { calls_.emplace_back("no state"); }
};

TEST_F(HostedMembers, OnlyANewAttemptDismissesAPeer) {
  EXPECT_FALSE(greet(0, 1));
  EXPECT_TRUE(host_.has(0));
  EXPECT_TRUE(greet(0, 2));
  EXPECT_FALSE(host_.has(0));
  EXPECT_EQ(transport_.count(FrameType::welcome, 1), 2);
}

TEST_F(HostedMembers, ALeaveIsNoLossAndAnInvalidAnswerExpels) {
  host_.handle_frame(encode_text(FrameType::leave, 0, 0, "done"));
  host_.handle_frame(encode_signal(FrameType::ready, 0, 1));
  EXPECT_EQ(host_.peer_count(), 1);
  host_.handle_frame(make_frame({.type = FrameType::membership, .client = 1}, {}));
  EXPECT_THAT(calls_, ::testing::ElementsAre("left 0", "expel", "lost 1"));
}

TEST_F(HostedMembers, ANewLeaderHearsTheAnswersThatNoMembershipHasUsed) {
  host_.start_leader(2, membership::StateId{5, 5});
  for (const ClientId client : {0, 1}) be_ready(client);
  EXPECT_TRUE(host_.wait({}));
  host_.start_leader(2);
  EXPECT_FALSE(host_.wait({}));
  host_.start_leader(2);
  EXPECT_THAT(calls_, ::testing::ElementsAre("no state", "enter 2"));
}

TEST_F(HostedMembers, AWaitLastsUntilEnoughPeersAreHere) {
  const MembershipHost::Clock::time_point first{}, later = first + std::chrono::seconds(1);
  host_.start_leader(2);
  host_.dismiss(1, "killed");
  EXPECT_TRUE(host_.wait(first));
  EXPECT_EQ(host_.wait(later).value().since, first);
  host_.add(1);
  EXPECT_FALSE(host_.wait(later));
}

}  // namespace
}  // namespace gossamer
