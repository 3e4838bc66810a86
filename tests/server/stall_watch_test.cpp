#include "server/driver/stall_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator_support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

StallWatch watch_after_update_of(Seconds length) {
  StallWatch watch;
  watch.asked(0, -length);
  watch.updated(0, 0);
  for (const Rank rank : {1, 2}) watch.heard(rank, 0);
  return watch;
}

TEST(StallWatch, ARankThatAnswersItsProbesIsOnlySlow) {
  StallWatch watch = watch_after_update_of(10);
  int probes = 0;
  for (int now = 1; now <= 100; ++now) {
    for (const Rank rank : watch.look(now).to_probe) {
      if (rank == 1) watch.heard(rank, now);
      if (rank == 2) ++probes;
    }
    EXPECT_EQ(watch.stalled(), now > 31 ? std::vector<Rank>{2} : std::vector<Rank>{}) << now;
  }
  EXPECT_EQ(probes, 1);
  EXPECT_TRUE(watch.heard(2, 101));
  EXPECT_THAT(watch.stalled(), IsEmpty());
}

TEST(StallWatch, ALongPauseOfTheServerProvesNothing) {
  StallWatch watch = watch_after_update_of(0.1);
  EXPECT_THAT(watch.look(1).to_probe, ElementsAre(1, 2));
  EXPECT_THAT(watch.look(1000).stalled, IsEmpty());
}

TEST(StallWatch, PrivateRunsKeepTheirSampler) {
  EXPECT_TRUE(avoids_stalled_ranks(server_options({{"sync.mode", "buffered"}})));
  EXPECT_FALSE(
      avoids_stalled_ranks(server_options({{"sync.mode", "async"}, {"privacy.mechanism", "gaussian"}})));
  EXPECT_FALSE(avoids_stalled_ranks(server_options({})));
}

TEST(StalledClients, AreReplacedAndLaterDrawnAgain) {
  for (const auto& mode :
       {std::pair{"sync.mode", "async"}, {"sync.mode", "buffered"}, {"sync.backup_workers", "1"}}) {
    const Options options =
        server_options({mode, {"data.clients", "8"}, {"cohort.size", "2"}, {"run.rounds", "999"}});
    const auto coordinator = make_server_coordinator(options, model_of({0}));
    std::map<ClientId, Round> asked;
    const auto note = [&](Actions actions) {
      if (commit_in(actions) != nullptr) actions = coordinator->committed(std::nullopt, 0);
      for (const Action& action : actions) {
        const auto* const send = std::get_if<SendModel>(&action);
        for (std::size_t i = 0; send != nullptr && i < send->clients.size(); ++i)
          asked[send->clients[i]] = send->round;
      }
    };
    const auto answer_often = [&] {
      std::set<ClientId> drawn;
      for (int turn = 0; turn < 50; ++turn) {
        for (const auto& [client, round] : std::exchange(asked, {})) {
          drawn.insert(client);
          note(coordinator->arrived(update_of(client, round, {1}), 0));
        }
      }
      return drawn;
    };
    note(join_all(*coordinator));
    const auto first = std::exchange(asked, {});
    std::set<ClientId> stalled{0, 1};
    for (const auto& entry : first) stalled.insert(entry.first);
    coordinator->avoid({stalled.begin(), stalled.end()});
    note(coordinator->deadline(-1, 0));
    const std::set<ClientId> drawn = answer_often();
    EXPECT_EQ(drawn.size(), 8 - stalled.size()) << mode.second;
    for (const ClientId client : stalled) EXPECT_FALSE(drawn.contains(client)) << mode.second;
    coordinator->avoid({});
    asked.insert(first.begin(), first.end());
    answer_often();
    EXPECT_EQ(answer_often().size(), 8) << mode.second;
  }
}

}  // namespace
}  // namespace gossamer
