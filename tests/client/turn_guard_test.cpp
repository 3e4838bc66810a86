// The list of turns, and clients that hold a server to it.
#include <gmock/gmock.h>

#include <limits>

#include "client/session/client_host.h"
#include "core/cohort/turn_list.h"
#include "core/error.h"
#include "core/notes/skip.h"
#include "tests/client/session_support.h"
#include "tests/core/temporary_folder.h"

namespace gossamer::sessions {
namespace {

void check_list(const TurnList::Terms& terms) {
  const TurnList list(terms);
  std::map<ClientId, std::vector<Round>> turns;
  std::int64_t most = 0;
  for (Round round = 1; round <= 30; ++round) {
    std::vector<ClientId> due;
    for (ClientId client = -1; client <= terms.clients; ++client) {
      if (!list.has_turn(client, round)) continue;
      due.push_back(client);
      std::vector<Round>& own = turns[client];
      ASSERT_TRUE(own.empty() ? list.first_turn(client) == round
                              : round - own.back() >= terms.clients / terms.size);
      own.push_back(round);
      most = std::max<std::int64_t>(most, std::ssize(own));
    }
    ASSERT_EQ(list.cohort(round), due);
    ASSERT_EQ(std::ssize(due), terms.size);
    ASSERT_EQ(terms.most_turns(round), most);
    ASSERT_LT((most - 1) * terms.clients, round * terms.size) << "fewer turns would fill the cohorts";
  }
}

TEST(TurnList, FillsEachCohortWithTheFewestTurns) {
  for (std::int64_t clients = 1; clients <= 13; ++clients) {
    for (std::int64_t size = 1; size <= clients; ++size) check_list({clients, size, 3});
  }
  EXPECT_NE(TurnList({100, 5, 1}).cohort(1), TurnList({100, 5, 2}).cohort(1));
  const TurnList all({3, 3, 1});
  EXPECT_TRUE(all.has_turn(0, std::numeric_limits<Round>::max()));
  EXPECT_FALSE(all.has_turn(0, 0));
}

// The one of two clients that has the odd rounds.
struct SiteByTurns {
  static Options by_turns(Keys keys) {
    keys.insert({{"cohort.sampler", "turns"}, {"cohort.fraction", "0.5"}});
    return options_of(keys);
  }
  explicit SiteByTurns(const Keys& keys)
      : options(by_turns(keys)), journey(options, layout()), host(options, journey) {
    host.prepare_for_restarts();
  }

  std::string ask(Round round) {
    const auto opened = host.open(request(client, round));
    if (!opened) return is_skip(opened.fault()) ? "skips" : opened.fault().reason;
    const auto* const work = std::get_if<Assignment>(&opened.value());
    if (work == nullptr) return "repeats";
    return host.close(*work, update_of()) ? "trains" : "fails";
  }

  Options options;
  Journey journey;
  ClientHost host;
  ClientId client = TurnList(TurnList::Terms::of(options)).cohort(1).at(0);
};

TEST(TurnGuard, RefusesTheTurnsOfOthersInEachKindOfRun) {
  const Keys secure{{"privacy.secure_aggregation", "bonawitz"}, {"data.clients", "8"}};
  Keys distributed = private_keys(secure);
  distributed["privacy.placement"] = "distributed";
  for (const Keys& keys :
       {Keys{}, secure, distributed, private_keys(), private_keys({{"privacy.placement", "central"}})})
    EXPECT_THAT(SiteByTurns(keys).ask(2), ::testing::HasSubstr("round 2, which is not its turn"));
}

TEST(TurnGuard, WithoutNoiseFollowsAServerBackAndBeyondTheLastRound) {
  SiteByTurns site({});
  for (const Round round : {1, 3, 5, 3, 1, 11}) EXPECT_EQ(site.ask(round), "trains");
}

TEST(TurnGuard, WithNoiseGivesOneUpdatePerTurn) {
  for (const char* placement : {"client", "central"}) {
    SiteByTurns site(private_keys({{"privacy.placement", placement}}));
    ASSERT_TRUE(site.host.open(request(site.client, 1))) << "called off, so nothing has left";
    EXPECT_EQ(site.ask(1), "trains");
    EXPECT_EQ(site.ask(1), "repeats");
    site.host.answers().free_outdated_update(request(site.client, 2).header());
    EXPECT_EQ(site.ask(1), "skips");
    EXPECT_EQ(site.ask(5), "trains");
    EXPECT_EQ(site.ask(3), "skips");
    EXPECT_THAT(site.ask(1), ::testing::HasSubstr("to repeat the run"));
    EXPECT_EQ(site.ask(9), "trains");
    EXPECT_THAT(site.ask(11), ::testing::HasSubstr("run.rounds = 9"));
  }
}

TEST(TurnGuard, RemembersItsTurnsAndPaysNothingForAUsedOne) {
  const TemporaryFolder folder;
  Keys keys = private_keys({{"client.state_dir", (folder / "site").string()},

                            {"privacy.target_epsilon", "3"}});
  keys.erase("privacy.noise_multiplier");
  for (const Round round : {1, 3, 5, 7, 9}) {
    EXPECT_EQ(SiteByTurns(keys).ask(round), "trains");
    EXPECT_EQ(SiteByTurns(keys).ask(round), "skips");
  }
  SiteByTurns site(keys);
  const std::filesystem::path file = folder / "site" / ("turns-" + std::to_string(site.client)) /
                                     ("run-" + std::to_string(site.options.digest()) + ".turn");
  EXPECT_EQ(read_text(file), "9\n");
  for (const char* damaged : {"", "1", "-9\n", "x\n", "99999999999999999999\n"}) {
    write_atomically(file, damaged);
    EXPECT_THROW(site.ask(9), FileError) << damaged;
  }
}

}  // namespace
}  // namespace gossamer::sessions
