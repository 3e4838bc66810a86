// Who gets in: several connections in the name of one client, and what a waiting server says.
#include "server/driver/claims.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "comms/codec.h"
#include "server/driver/lobby.h"
#include "tests/comms/scripted_transport.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;
using Answer = Claims::Answer;

constexpr std::uint64_t kHolder = std::uint64_t{7} << 32U;
constexpr std::uint64_t kOther = std::uint64_t{8} << 32U;

Message hello(Rank from, std::uint64_t attempt) { return {from, encode_hello(0, 3, {}, attempt)}; }

TEST(Claims, AProcessTakesItsOwnPlaceOverAtOnce) {
  ScriptedTransport transport;
  transport.hears = false;
  Claims claims(transport);
  EXPECT_EQ(claims.judge({1, kHolder}, hello(2, kHolder + 3)), Answer::takes_over);
}

TEST(Claims, AnEarlierAttemptOfTheHolderIsIgnored) {
  ScriptedTransport transport;
  transport.hears = true;
  EXPECT_EQ(Claims(transport).judge({1, kHolder + 3}, hello(2, kHolder + 2)), Answer::waits);
}

TEST(Claims, AnotherOneWaitsUntilTheHolderSpeaks) {
  ScriptedTransport transport;
  transport.hears = false;
  Claims claims(transport);
  EXPECT_EQ(claims.judge({1, kHolder}, hello(2, kOther)), Answer::waits);
  EXPECT_EQ(claims.judge({1, kHolder}, hello(2, kOther)), Answer::waits);
  transport.hears = true;
  EXPECT_EQ(claims.judge({1, kHolder}, hello(2, kOther)), Answer::is_refused);
}

TEST(Claims, ProcessesAreToldApart) {
  const std::uint64_t first = first_attempt();
  EXPECT_TRUE(are_of_one_process(first, first + 1000));
  std::uint64_t other = first_attempt();
  if (are_of_one_process(first, other)) other = first_attempt();  // one time in 2^32
  EXPECT_FALSE(are_of_one_process(first, other));
}

TEST(Lobby, NamesTheMissingAtOnceAndThenNowAndThen) {
  Lobby lobby;
  std::int64_t here = 0;
  const auto is_here = [&](ClientId client) { return client < here; };
  const Lobby::Clock::time_point start{};
  const auto news = [&](Lobby::Clock::duration after, std::int64_t needed = 9) {
    return lobby.news({}, 9, needed, is_here, start + after).value_or("");
  };
  EXPECT_EQ(news(0s), "");  // that it listens has just been said
  here = 1;
  EXPECT_EQ(news(1s),
            "1 of 9 clients are connected; waiting for client 1, client 2, client 3, client 4, client 5 and "
            "3 more");
  here = 7;
  EXPECT_EQ(news(2s), "");
  EXPECT_EQ(news(7s), "7 of 9 clients are connected; waiting for client 7, client 8");
  EXPECT_EQ(news(60s), "");
  EXPECT_EQ(news(67s), "7 of 9 clients are connected; waiting for client 7, client 8");
  here = 8;
  EXPECT_EQ(news(80s, 9), "8 of 9 clients are connected; waiting for client 8");
  here = 9;
  EXPECT_EQ(news(90s), "");

  Lobby fewer;
  here = 2;
  EXPECT_EQ(fewer.news({}, 9, 4, is_here, start).value_or(""),
            "2 of 9 clients are connected; waiting for 2 more");
  EXPECT_FALSE(fewer.overdue({}, 9, 4, is_here, 10, start + 10s));
  EXPECT_FALSE(fewer.overdue({}, 9, 4, is_here, 0, start + 11s));
  EXPECT_EQ(fewer.overdue({}, 9, 4, is_here, 10, start + 11s),
            "2 of 9 clients are connected; waiting for 2 more");
}

}  // namespace
}  // namespace gossamer
