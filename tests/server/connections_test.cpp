#include "server/driver/connections.h"

#include <gmock/gmock.h>

#include "comms/joining/run_description.h"
#include "server/driver/farewell.h"
#include "tests/comms/scripted_transport.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Seat = Connections::Seat;

constexpr std::uint64_t kOneProcess = std::uint64_t{1} << 32U;
constexpr std::uint64_t kOtherProcess = std::uint64_t{2} << 32U;

class Connected : public ::testing::Test {
 protected:
  Connected() { follow({.population = 2, .answers = {FrameType::update}, .board = &board_}); }

  void follow(Connections::Rules rules) {
    connections_.emplace(options_, *model_->layout, transport_, std::move(rules));
  }
  Message hello(Rank from, ClientId client, std::uint64_t attempt = kOneProcess) const {
    return {from, encode_hello(0, client, {options_.digest(), model_->layout->fingerprint()}, attempt)};
  }
  Seat apply(const Message& message, bool contested = true) {
    const Connections::News news = connections_->take(message);
    const auto* applicant = std::get_if<Connections::Applicant>(&news);
    return applicant != nullptr ? connections_->seat(*applicant, contested) : Seat::none;
  }
  bool passes(Rank from, FrameType type, ClientId client, Round round = 0) {
    return std::holds_alternative<Frame>(
        connections_->take(Message{from, Frame{{.type = type, .round = round, .client = client}, {}}}));
  }
  std::string last_text() const { return decode_text(transport_.sent.back().frame).value_or(""); }
  static Fault gone(Rank rank) { return {FaultKind::disconnected, "gone", rank}; }

  Options options_ = server_options({});
  std::shared_ptr<const Parameters> model_ = model_of({1});
  ScriptedTransport transport_;
  StatusBoard board_{2, 1};
  std::optional<Connections> connections_;
};

TEST_F(Connected, TellsARepeatedHelloFromANewAttemptOrConnection) {
  EXPECT_EQ(apply(hello(5, 0)), Seat::fresh);
  EXPECT_EQ(apply(hello(5, 0)), Seat::same);
  EXPECT_EQ(apply(hello(5, 0, kOneProcess + 1)), Seat::fresh);
  EXPECT_EQ(apply(hello(6, 0, kOneProcess + 1)), Seat::fresh);
  EXPECT_EQ(connections_->rank_of(0), 6);
}

TEST_F(Connected, AnotherProcessGetsAnIdOnlyIfItIsNotContested) {
  apply(hello(5, 0));
  transport_.hears = false;
  EXPECT_EQ(apply(hello(6, 0, kOtherProcess)), Seat::none);
  EXPECT_TRUE(transport_.sent.empty()) << "it waits";
  transport_.hears = true;
  EXPECT_EQ(apply(hello(6, 0, kOtherProcess)), Seat::none);
  EXPECT_EQ(last_text(), "client.id = 0 is taken by another client");
  EXPECT_EQ(code_in(transport_.sent.back().frame), FailureCode::id_taken);
  EXPECT_EQ(connections_->rank_of(0), 5);
  EXPECT_EQ(apply(hello(6, 0, kOtherProcess), false), Seat::fresh);
}

TEST_F(Connected, TheQuestionForADescriptionIsRefusedWithItsCode) {
  connections_->take(Message{5, encode_hello(0, 0, kDescriptionQuestion)});
  EXPECT_EQ(code_in(transport_.sent.at(0).frame), FailureCode::no_description);
}

TEST_F(Connected, GivesOutIdsThatNobodyHasOrReturnsTo) {
  follow({.children = {10}, .population = 3});
  connections_->returning().expect({10});
  for (const Rank rank : {5, 5, 6, 7}) apply(hello(rank, kUnassignedClient));
  EXPECT_THAT(connections_->clients_of(5), ElementsAre(11));
  EXPECT_THAT(connections_->clients_of(6), ElementsAre(12));
  EXPECT_EQ(last_text(), "all data.clients = 3 ids are taken");
  follow({.population = 3, .assigns_ids = false});
  EXPECT_EQ(apply(hello(5, kUnassignedClient)), Seat::none);
}

TEST_F(Connected, RefusesAnotherModelAndAnIdOutOfRange) {
  EXPECT_EQ(apply({5, encode_hello(0, 0, {options_.digest(), 1})}), Seat::none);
  EXPECT_EQ(apply(hello(5, 2)), Seat::none);
  EXPECT_THAT(last_text(), HasSubstr("client.id = 2 is not below"));
  EXPECT_EQ(transport_.count(FrameType::refuse, 5), 2);
  EXPECT_EQ(board_.status().dropped_frames, 2);
}

TEST_F(Connected, PassesFramesOnlyFromTheConnectionOfTheirClient) {
  apply(hello(5, 0));
  EXPECT_TRUE(passes(5, FrameType::ready, 0));
  EXPECT_FALSE(passes(6, FrameType::ready, 0));
  EXPECT_FALSE(passes(5, FrameType::ready, 1));
  connections_->remove(0);
  EXPECT_FALSE(passes(5, FrameType::ready, 0));
}

TEST_F(Connected, NamesAllClientsOfARankWithAFault) {
  apply(hello(5, 0));
  apply(hello(5, 1));
  EXPECT_THAT(std::get<Connections::Lost>(connections_->take(gone(5))).clients, ElementsAre(0, 1));
  EXPECT_THAT(std::get<Connections::Garbled>(connections_->take(Fault{FaultKind::malformed, "", 5})).clients,
              ElementsAre(0, 1));
  EXPECT_TRUE(std::get<Connections::Lost>(connections_->take(gone(6))).clients.empty());
  EXPECT_EQ(board_.status().dropped_frames, 1);
}

TEST_F(Connected, HangsUpOnAnswersThatNobodyAskedFor) {
  apply(hello(5, 0));
  connections_->ask(0, 3);
  for (std::int64_t i = 0; i < 3 + FloodGuard::kSpareAnswers; ++i)
    ASSERT_TRUE(passes(5, FrameType::update, 0));
  const Connections::News news = connections_->take(Message{5, Frame{{.type = FrameType::update}, {}}});
  EXPECT_THAT(std::get<Connections::Lost>(news).clients, ElementsAre(0));
  EXPECT_THAT(transport_.disconnected, ElementsAre(5));
  follow({.population = 2, .guards_floods = false, .answers = {FrameType::update}});
  apply(hello(5, 0));
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(passes(5, FrameType::update, 0));
}

TEST_F(Connected, EachReportOfANewRoundAllowsOneAnswer) {
  follow({.population = 2, .answers = {FrameType::state}, .once_per_round = FrameType::report});
  apply(hello(5, 0));
  for (const Round round : {1, 2, 2, 1}) ASSERT_TRUE(passes(5, FrameType::report, 0, round));
  for (std::int64_t i = 0; i < 2 + FloodGuard::kSpareAnswers; ++i)
    ASSERT_TRUE(passes(5, FrameType::state, 0));
  EXPECT_FALSE(passes(5, FrameType::state, 0));
}

TEST_F(Connected, SaysGoodbyeAlsoToAClientThatReturns) {
  apply(hello(5, 0));
  connections_->returning().expect({1});
  const Message back = hello(6, 1);
  transport_.inbox = {gone(5), back, gone(6), hello(7, 0)};
  const Farewell farewell{{true, "rounds"}, std::chrono::seconds(60), true};
  EXPECT_EQ(send_off(farewell, options_, transport_, *connections_), back.frame.wire_bytes());
  for (const Rank rank : {5, 6}) EXPECT_EQ(transport_.count(FrameType::finish, rank), 1);
  EXPECT_EQ(transport_.inbox.size(), 1U);
}

}  // namespace
}  // namespace gossamer
