#include "comms/joining/handshake.h"

#include <gtest/gtest.h>

#include <utility>

namespace gossamer {
namespace {

using namespace std::chrono_literals;
using News = Handshake::News;
using Addressed = std::vector<std::pair<Rank, ClientId>>;

constexpr Handshake::Clock::time_point kHandshakeStart{};
constexpr std::uint64_t kFirstAttempt = 70;

Handshake handshake_of(std::vector<ClientId> clients) {
  return {std::move(clients), 9.5s, kHandshakeStart, kFirstAttempt};
}

Addressed hellos_due(Handshake& handshake, std::chrono::milliseconds after) {
  Addressed all;
  for (const auto& due : handshake.due(kHandshakeStart + after)) all.emplace_back(due.to, due.client);
  return all;
}

News hear_frame(Handshake& handshake, FrameType type, ClientId client, Rank from = 0,
                std::chrono::seconds after = {}) {
  Frame frame;
  frame.header.type = type;
  frame.header.client = client;
  return handshake.hear(Message{from, frame}, kHandshakeStart + after);
}

News hear_fault(Handshake& handshake, FaultKind kind, Rank peer) {
  return handshake.hear(Fault{kind, "", peer}, kHandshakeStart + 5s);
}

TEST(Handshake, GreetsAtOnceAndThenEverySecondUntilTheWelcome) {
  Handshake handshake = handshake_of({3, 4});
  EXPECT_EQ(hellos_due(handshake, 0ms), (Addressed{{0, 3}, {0, 4}}));
  EXPECT_EQ(hellos_due(handshake, 999ms), Addressed{});
  EXPECT_EQ(hear_frame(handshake, FrameType::welcome, 3), News::welcome);
  EXPECT_EQ(hear_frame(handshake, FrameType::welcome, 3), News::none);
  EXPECT_EQ(hear_frame(handshake, FrameType::welcome, 9), News::none);
  EXPECT_EQ(hear_frame(handshake, FrameType::heartbeat, 4), News::none);
  EXPECT_EQ(hellos_due(handshake, 1s), (Addressed{{0, 4}}));
  EXPECT_EQ(hear_frame(handshake, FrameType::welcome, 4), News::welcome);
  EXPECT_EQ(hellos_due(handshake, 5s), Addressed{});
  EXPECT_EQ(handshake.attempt(), kFirstAttempt);
}

TEST(Handshake, KeepsTheIdOfItsFirstWelcomeAndBeginsANewAttemptAfterALoss) {
  Handshake handshake = handshake_of({kUnassignedClient});
  EXPECT_EQ(hear_frame(handshake, FrameType::welcome, 5), News::welcome);
  EXPECT_EQ(hear_fault(handshake, FaultKind::timeout, 0), News::none);
  EXPECT_EQ(hear_fault(handshake, FaultKind::malformed, 0), News::none);
  EXPECT_TRUE(handshake.is_welcome(5));
  EXPECT_EQ(hear_fault(handshake, FaultKind::disconnected, -1), News::lost);
  EXPECT_FALSE(handshake.is_welcome(5));
  const Frame hello = handshake.due(kHandshakeStart + 5s).at(0).frame(Hello{11, 12});
  EXPECT_EQ(hello.header.client, 5);
  EXPECT_EQ(hello.header.sequence, kFirstAttempt + 1);
  EXPECT_EQ(decode_hello(hello).value(), (Hello{11, 12}));
}

TEST(Handshake, RegistersWithEachShardAndIgnoresOtherRanks) {
  Handshake handshake = handshake_of({1});
  EXPECT_EQ(hellos_due(handshake, 0ms), (Addressed{{0, 1}}));
  hear_frame(handshake, FrameType::welcome, 1);
  EXPECT_EQ(hear_frame(handshake, FrameType::welcome, 1, 1), News::none);
  EXPECT_EQ(hear_fault(handshake, FaultKind::disconnected, 1), News::none);
  handshake.reach(3);
  EXPECT_EQ(hellos_due(handshake, 1ms), (Addressed{{1, 1}, {2, 1}}));
  hear_frame(handshake, FrameType::welcome, 1, 1);
  hear_frame(handshake, FrameType::welcome, 1, 2);
  EXPECT_EQ(hear_fault(handshake, FaultKind::disconnected, 2), News::lost);
  EXPECT_EQ(hellos_due(handshake, 5s), (Addressed{{2, 1}}));
}

TEST(Handshake, OneClientStartsAnewOrLeavesWithoutTheOthers) {
  Handshake handshake = handshake_of({1, 2, 3});
  EXPECT_EQ(hellos_due(handshake, 0ms).size(), 3);
  for (const ClientId client : {1, 2, 3}) hear_frame(handshake, FrameType::welcome, client);
  handshake.remove(3);
  handshake.start_anew(2);
  EXPECT_EQ(handshake.attempt(), kFirstAttempt + 1);
  EXPECT_EQ(hellos_due(handshake, 1ms), (Addressed{{0, 2}}));
  EXPECT_EQ(handshake.clients(), (std::vector<ClientId>{1, 2}));
}

TEST(Handshake, PatienceCountsFromTheServersLastWord) {
  Handshake handshake = handshake_of({1});
  const auto is_out = [&](std::chrono::seconds now, std::chrono::seconds last_bytes = {}) {
    return handshake.is_out_of_patience(kHandshakeStart + now, kHandshakeStart + last_bytes);
  };
  EXPECT_FALSE(is_out(9s));
  hear_fault(handshake, FaultKind::malformed, 0);
  hear_frame(handshake, FrameType::heartbeat, 1, 4, 9s);
  EXPECT_TRUE(is_out(10s, 9s));
  hear_frame(handshake, FrameType::welcome, 1, 0, 10s);
  EXPECT_FALSE(is_out(19s));
  EXPECT_TRUE(is_out(20s));
  EXPECT_FALSE(is_out(20s, 15s));
  handshake.renew_patience(kHandshakeStart + 100s);
  EXPECT_FALSE(is_out(109s));
  EXPECT_TRUE(is_out(110s));
  EXPECT_EQ(handshake.silence("shard 0"), "no message from shard 0 for 10 s");
}

}  // namespace
}  // namespace gossamer
