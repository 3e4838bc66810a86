// The meeting point with topology.min_peers, against peers that follow a script.
#include <gmock/gmock.h>

#include <sstream>

#include "comms/codec.h"
#include "core/error.h"
#include "peers/coordinator/meeting_point.h"
#include "tests/comms/scripted_transport.h"
#include "tests/core/temporary_folder.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using membership::StateId;

// Three peers, of which two are needed, in membership 1. Client K begins on rank K + 1.
class MeetingMembers : public ::testing::Test {
 protected:
  MeetingMembers() {
    for (const ClientId client : {0, 1, 2}) arrive(client, static_cast<Rank>(client) + 1);
    for (const ClientId client : {0, 1, 2}) be_ready(client, StateId{});
  }

  Options make_options() const {
    auto schema = std::make_shared<OptionSchema>(server_options({}).schema());
    schema->add(integer_option("topology.min_peers", 0, ""));
    schema->add(real_option("server.peers_timeout_s", 1e6, "").local());
    Options options(schema);
    for (const auto& [key, value] :
         std::map<std::string, std::string>{{"topology.name", "ring"},
                                            {"topology.min_peers", "2"},
                                            {"data.clients", "3"},
                                            {"run.rounds", "2"},
                                            {"server.evaluate", "never"},
                                            {"server.checkpoint_every", "0"},
                                            {"run.out", (folder_ / "run").string()}})
      options.set(key, value);
    return options;
  }

  void say(const Frame& frame) {
    transport_.inbox.emplace_back(Message{ranks_.at(frame.header.client), frame});
  }
  void arrive(ClientId client, Rank rank) {
    ranks_[client] = rank;
    say(encode_hello(0, client, {options_.digest(), coordinator_.model()->layout->fingerprint()}));
    say(encode_text(FrameType::address, 0, client, "ipc://peer"));
  }
  void be_ready(ClientId client, std::optional<StateId> state) {
    say(membership::encode(0, membership::Ready{client, "ipc://peer", state}));
  }
  void vote(const std::vector<ClientId>& clients, std::uint64_t number, Round step) {
    for (const ClientId client : clients)
      say(membership::encode(0, membership::Vote{client, number, step, 0}));
  }
  void report(const std::vector<ClientId>& clients, Round round) {
    for (const ClientId client : clients) say(encode_report(0, {{.client = client, .round = round}}));
  }
  void show(ClientId client, Round round) {
    say(encode_state(0, client, round, SharedFloats::of(FloatBuffer{static_cast<float>(round)})));
  }
  void die(ClientId client) {
    transport_.inbox.emplace_back(Fault{FaultKind::disconnected, "killed", ranks_.at(client)});
  }

  std::string run() {
    std::ostringstream out;
    ProgressPrinter progress(out, ProgressStyle::quiet, 1);
    RunKeeper keeper(options_, RunFolder::create(options_), "wall", progress);
    keeper.resume(coordinator_);
    return MeetingPoint(options_, transport_).run(coordinator_, keeper, [&] {
      if (transport_.inbox.empty()) throw std::logic_error("the script is over, and the run is not");
      return false;
    });
  }

  // The requests for models and the verdicts, as this rank has got them.
  std::vector<std::string> asked_of(Rank rank) const {
    std::vector<std::string> asked;
    for (const Message& message : transport_.sent) {
      const FrameHeader& header = message.frame.header;
      if (message.from != rank) continue;
      if (header.type == FrameType::show) asked.push_back("show " + std::to_string(header.round));
      const auto order = membership::decode_order(message.frame).value_or(membership::CallForReady{});
      if (const auto* verdict = std::get_if<membership::Verdict>(&order))
        asked.push_back("verdict " + std::to_string(verdict->state.step));
    }
    return asked;
  }

  TemporaryFolder folder_;
  Options options_ = make_options();
  PeerCoordinator coordinator_{options_, model_of({0})};
  ScriptedTransport transport_;
  std::map<ClientId, Rank> ranks_;
};

TEST_F(MeetingMembers, ASurvivorShowsTheModelThatALostPeerWasAskedFor) {
  vote({0, 1, 2}, 1, 1);
  report({0, 1, 2}, 1);
  vote({0, 1, 2}, 1, 2);  // gets no verdict, since round 1 is open
  die(0);
  show(1, 1);
  for (const ClientId client : {1, 2}) be_ready(client, StateId{1, 0});
  vote({1, 2}, 2, 2);
  report({1, 2}, 2);
  show(1, 2);
  EXPECT_EQ(run(), "rounds");
  EXPECT_THAT(asked_of(1), ::testing::ElementsAre("verdict 1", "show 1"));
  EXPECT_THAT(asked_of(2), ::testing::ElementsAre("verdict 1", "show 1", "verdict 2", "show 2"));
  EXPECT_THAT(coordinator_.model()->values, ::testing::ElementsAre(2));
}

TEST_F(MeetingMembers, ANewcomerIsNotWaitedForInTheRoundBeforeItsFirst) {
  die(0);
  for (const ClientId client : {1, 2}) be_ready(client, StateId{});
  arrive(0, 4);
  be_ready(0, std::nullopt);
  vote({1, 2}, 2, 1);
  for (const ClientId client : {1, 2}) be_ready(client, StateId{1, 0});
  report({1, 2}, 1);
  show(1, 1);
  vote({0, 1, 2}, 3, 2);
  report({0, 1, 2}, 2);
  show(0, 2);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::grant, 4), 1);
  EXPECT_THAT(asked_of(4), ::testing::ElementsAre("verdict 2", "show 2"));
}

TEST_F(MeetingMembers, PeersThatWereAllCutOffReportTheirRoundAgain) {
  vote({0, 1, 2}, 1, 1);
  for (const ClientId client : {0, 1, 2}) die(client);
  for (const ClientId client : {1, 2}) {
    arrive(client, static_cast<Rank>(client) + 4);
    be_ready(client, StateId{1, 0});
  }
  report({1, 2}, 1);
  show(1, 1);
  vote({1, 2}, 2, 2);
  report({1, 2}, 2);
  show(1, 2);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::report, 6), 1);
  EXPECT_THAT(asked_of(5), ::testing::ElementsAre("show 1", "verdict 2", "show 2"));
}

TEST_F(MeetingMembers, APeerThatAnswersWithoutOrdersIsLost) {
  for (int turn = 0; turn < 50; ++turn) vote({0}, 1, 1);
  for (const ClientId client : {1, 2}) be_ready(client, StateId{});
  for (const Round round : {1, 2}) {
    vote({1, 2}, 2, round);
    report({1, 2}, round);
    show(1, round);
  }
  EXPECT_EQ(run(), "rounds");
  EXPECT_FALSE(coordinator_.is_present(0));
}

TEST_F(MeetingMembers, TooFewPeersEndTheRunAlsoForANewcomerThatWaits) {
  options_.set("server.peers_timeout_s", "0");
  die(0);
  say(encode_hello(0, 0, {options_.digest(), coordinator_.model()->layout->fingerprint()}));
  die(1);
  EXPECT_THAT([&] { run(); },
              ::testing::ThrowsMessage<RunError>(::testing::HasSubstr("1 of 3 peers are left")));
  EXPECT_EQ(transport_.count(FrameType::finish, 1), 1);
}

}  // namespace
}  // namespace gossamer
