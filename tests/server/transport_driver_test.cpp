// The driver over a transport that follows a script: who is admitted, and how a run ends.
#include "server/driver/transport_driver.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "comms/codec.h"
#include "coordinator_support.h"
#include "tests/comms/scripted_transport.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;

class Driven : public ::testing::Test {
 protected:
  Driven() : initial_(model_of({1, 2})) {}

  void configure(std::map<std::string, std::string> keys) {
    keys.emplace("run.out", (folder_.path() / "run").string());
    keys.emplace("cohort.fraction", "1");
    keys.emplace("run.rounds", "1");
    keys.emplace("server.checkpoint_every", "0");
    options_ = std::make_unique<Options>(server_options(keys));
  }
  void hello(Rank from, ClientId client, std::uint64_t attempt, Round held = 0) {
    const Hello hello{options_->digest(), initial_->layout->fingerprint(), 0, kProtocolVersion, 1, held};
    transport_.inbox.push_back(Message{from, encode_hello(0, client, hello, attempt)});
  }
  void update(Rank from, ClientId client, Round round) {
    transport_.inbox.push_back(Message{from, encode_update(0, update_of(client, round, {1, 1}))});
  }
  void gone(Rank rank) { transport_.inbox.push_back(Fault{FaultKind::disconnected, "gone", rank}); }
  std::string run(std::optional<std::chrono::duration<double>> farewell = 60s) {
    std::ostringstream out;
    ProgressPrinter progress(out, ProgressStyle::quiet, 1);
    RunKeeper keeper(*options_, RunFolder::create(*options_), "wall", progress);
    const auto coordinator = make_server_coordinator(*options_, initial_);
    keeper.resume(*coordinator);
    RunServices services;
    services.evaluate = [](const Parameters&) { return Evaluation{}; };
    keeper.set_services(std::move(services));
    TransportDriver driver(*options_, transport_, {},
                           {farewell, "", nullptr, start_clients_, nullptr, end_clients_});
    return driver.run(*coordinator, keeper,
                      [&] { return stops_after_ && transport_.inbox.size() <= *stops_after_; });
  }

  TemporaryFolder folder_;
  std::shared_ptr<const Parameters> initial_;
  std::unique_ptr<Options> options_;
  ScriptedTransport transport_;
  std::int64_t start_clients_ = 0;
  bool end_clients_ = true;
  std::optional<std::size_t> stops_after_;  // a signal, once so many messages are left
};

TEST_F(Driven, ReadsOnUntilEverybodyHasGone) {
  configure({{"data.clients", "2"}});
  hello(1, 0, 7);
  hello(2, 1, 8);
  update(1, 0, 1);
  update(2, 1, 1);  // ends the run
  update(1, 0, 1);  // what was still under way
  gone(1);
  hello(3, 0, 9);  // back again: it has not heard
  gone(3);
  gone(2);
  update(4, 0, 1);  // by now nobody is left who should be listened to
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.inbox.size(), 1U);
  for (const Rank rank : {1, 2, 3}) EXPECT_EQ(transport_.count(FrameType::finish, rank), 1) << rank;
}

// Only its update was lost on the way.
TEST_F(Driven, WhoStillHasItsUpdateIsNotSentTheModelAgain) {
  configure({{"data.clients", "2"}, {"run.rounds", "2"}});
  hello(1, 0, 7);
  hello(2, 1, 8);
  gone(1);
  hello(3, 0, 9, 1);
  update(3, 0, 1);
  update(2, 1, 1);
  update(3, 0, 2);
  update(2, 1, 2);
  gone(3);
  gone(2);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::model, 1), 1);
  EXPECT_EQ(transport_.count(FrameType::repeat, 3), 1);
  EXPECT_EQ(transport_.count(FrameType::model, 3), 1) << "of the second round";
}

// Not looked for again and again, as one that has passed is.
TEST_F(Driven, ADeadlineMayBeBeyondWhatAClockCountsTo) {
  configure({{"data.clients", "1"}, {"cohort.deadline_s", "1e12"}});
  hello(1, 0, 7);
  update(1, 0, 1);
  gone(1);
  const auto begin = Transport::Clock::now();
  EXPECT_EQ(run(), "rounds");
  EXPECT_GE(*std::ranges::min_element(transport_.asked), begin);
}

TEST_F(Driven, AFailedRunIsOneForThoseWhoAreLeft) {
  configure({{"data.clients", "2"}, {"cohort.min_size", "2"}, {"run.rounds", "2"}});
  hello(1, 0, 7);
  hello(2, 1, 8);
  gone(1);
  update(2, 1, 1);
  gone(2);
  EXPECT_THROW(run(), RunError);
  ASSERT_EQ(transport_.count(FrameType::finish, 2), 1);
  for (const Message& message : transport_.sent) {
    if (message.frame.header.type == FrameType::finish) {
      EXPECT_TRUE(is_failure(message.frame));
    }
  }
}

TEST_F(Driven, ASignalEndsTheClientsToo) {
  configure({{"data.clients", "1"}});
  hello(1, 0, 7);
  gone(1);
  stops_after_ = 1;
  EXPECT_EQ(run(), "signal");
  EXPECT_EQ(transport_.count(FrameType::finish, 1), 1);
  EXPECT_TRUE(transport_.inbox.empty());
}

TEST_F(Driven, ClientsThatAwaitItsReturnHearNothingOfASignal) {
  configure({{"data.clients", "1"}});
  hello(1, 0, 7);
  gone(1);
  stops_after_ = 1;
  end_clients_ = false;
  EXPECT_EQ(run(), "signal");
  EXPECT_EQ(transport_.count(FrameType::finish, 1), 0);
  EXPECT_EQ(transport_.inbox.size(), 1U);  // nobody's departure is awaited
}

TEST_F(Driven, LeavesTheInboxAloneWhereSomebodyElseWatches) {
  configure({{"data.clients", "1"}});
  hello(1, 0, 7);
  update(1, 0, 1);
  update(1, 0, 1);
  EXPECT_EQ(run(std::nullopt), "rounds");
  EXPECT_EQ(transport_.inbox.size(), 1U);
}

TEST_F(Driven, ARepeatedHelloOfOneAttemptCountsOnce) {
  configure({{"data.clients", "1"}, {"sync.mode", "async"}, {"server.weighting", "uniform"}});
  for (int i = 0; i < 4; ++i) hello(1, 0, 7);
  hello(1, 0, 8);  // it has started again, and lost its work
  update(1, 0, 1);
  gone(1);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::welcome, 1), 5);
  EXPECT_EQ(transport_.count(FrameType::model, 1), 2);
}

TEST_F(Driven, ANumberIsGivenOnceAnAttempt) {
  configure({{"data.clients", "2"}});
  hello(1, kUnassignedClient, 7);
  hello(1, kUnassignedClient, 7);
  hello(2, kUnassignedClient, 9);
  update(1, 0, 1);
  update(2, 1, 1);
  gone(1);
  gone(2);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::model, 1), 1);
  EXPECT_EQ(transport_.count(FrameType::model, 2), 1);
}

constexpr std::uint64_t process(std::uint64_t number) { return number << 32U; }

// Who is refused changes nothing for the client whose number he uses.
TEST_F(Driven, ARefusedClientTakesNobodysPlace) {
  configure({{"data.clients", "1"}, {"run.rounds", "2"}});
  hello(1, 0, process(7));
  transport_.inbox.push_back(
      Message{2, encode_hello(0, 0, {1, initial_->layout->fingerprint(), 0, kProtocolVersion}, process(8))});
  update(2, 0, 1);          // is not listened to
  hello(3, 0, process(9));  // the same configuration, and a number that is taken
  update(1, 0, 1);
  update(1, 0, 2);
  gone(1);
  EXPECT_EQ(run(), "rounds");
  for (const Rank rank : {2, 3}) {
    EXPECT_EQ(transport_.count(FrameType::refuse, rank), 1) << rank;
    EXPECT_EQ(transport_.count(FrameType::model, rank), 0) << rank;
  }
  EXPECT_EQ(transport_.count(FrameType::model, 1), 2);
}

TEST_F(Driven, AClientWhoseLineBrokeIsBackBeforeItsLossIsNoticed) {
  configure({{"data.clients", "1"}});
  transport_.hears = false;
  hello(1, 0, process(7));
  hello(2, 0, process(7) + 1);
  update(2, 0, 1);
  gone(1);
  gone(2);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::model, 2), 1);
}

TEST_F(Driven, AnOlderProgramIsToldSo) {
  configure({{"data.clients", "1"}});
  transport_.inbox.push_back(
      Message{1, encode_hello(0, 0, {options_->digest(), initial_->layout->fingerprint(), 0, 1})});
  hello(2, 0, process(8));
  update(2, 0, 1);
  gone(2);
  EXPECT_EQ(run(), "rounds");
  ASSERT_EQ(transport_.count(FrameType::refuse, 1), 1);
  EXPECT_NE(decode_text(transport_.sent.at(0).frame).value_or("").find("speaks version 1 of the protocol"),
            std::string::npos);
}

// What cannot be read, of a client that is in the run: nobody waits for it any longer, and it is told.
TEST_F(Driven, AClientThatSendsRubbishIsOutAndTheOthersGoOn) {
  configure({{"data.clients", "3"}, {"run.rounds", "2"}});
  for (const ClientId client : {0, 1, 2}) hello(static_cast<Rank>(client) + 1, client, process(7 + client));
  transport_.inbox.push_back(Fault{FaultKind::malformed, "train_loss is not finite", 2});
  update(1, 0, 1);
  update(3, 2, 1);
  update(1, 0, 2);
  update(3, 2, 2);
  for (const Rank rank : {1, 3}) gone(rank);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::rejected, 2), 1);
  EXPECT_EQ(transport_.count(FrameType::model, 2), 1);
}

TEST_F(Driven, BeginsWithFewerClientsWhereItMay) {
  configure({{"data.clients", "3"}, {"run.rounds", "2"}});
  start_clients_ = 2;
  hello(1, 0, process(7));
  hello(2, 1, process(8));
  update(1, 0, 1);
  hello(3, 2, process(9));  // is there from the next round on
  update(2, 1, 1);
  for (const ClientId client : {0, 1, 2}) update(static_cast<Rank>(client) + 1, client, 2);
  for (const Rank rank : {1, 2, 3}) gone(rank);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::model, 1), 2);
  EXPECT_EQ(transport_.count(FrameType::model, 3), 1);
}

TEST_F(Driven, DropsWhatNoClientSays) {
  configure({{"data.clients", "1"}});
  hello(1, 0, 7);
  transport_.inbox.push_back(Message{1, encode_text(FrameType::finish, 0, 0, "the client says so")});
  update(1, 0, 1);
  gone(1);
  EXPECT_EQ(run(), "rounds");
}

TEST_F(Driven, HangsUpOnFloodsAndGoesOnWithTheOthers) {
  configure({{"data.clients", "2"}, {"run.rounds", "20"}});
  hello(1, 0, process(7));
  hello(2, 1, process(8));
  for (int i = 0; i < 10; ++i) update(2, 1, 1);
  for (int i = 0; i < 10'000; ++i) update(3, 0, 1);  // without a hello
  for (Round round = 1; round <= 20; ++round) update(1, 0, round);
  gone(1);
  stops_after_ = 0;
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.disconnected, (std::set<Rank>{2, 3}));
}

// As a float, this weight is infinite.
TEST_F(Driven, AClientThatClaimsEndlessExamplesIsOut) {
  configure({{"data.clients", "2"}});
  hello(1, 0, process(7));
  hello(2, 1, process(8));
  transport_.inbox.push_back(Message{2, encode_update(0, update_of(1, 1, {1, 1}, 1e39))});
  update(1, 0, 1);
  EXPECT_EQ(run(), "rounds");
  EXPECT_EQ(transport_.count(FrameType::rejected, 2), 1);
}

}  // namespace
}  // namespace gossamer
