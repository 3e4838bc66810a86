#include <gtest/gtest.h>

#include <deque>

#include "coordinator_support.h"
#include "core/metrics/named_metrics.h"
#include "engine/coordinators.h"
#include "server/tree/tree_coordinator.h"

namespace gossamer {
namespace {

// Client k of four reports the loss k with the weight k + 1, and only client 3 an AUC.
NamedMetrics named_in_first_round(std::map<std::string, std::string> keys) {
  keys["cohort.fraction"] = "1";
  const auto coordinator = make_coordinator(server_options(keys), model_of({0}));
  std::deque<Event> events;
  for (ClientId client = 0; client < 4; ++client) events.emplace_back(Joined{client});
  for (; !events.empty(); events.pop_front()) {
    const Actions actions = coordinator->handle(events.front(), 0);
    if (const Commit* commit = commit_in(actions)) return commit->metrics.named;
    for (const Action& action : actions) {
      const auto* send = std::get_if<SendModel>(&action);
      if (send == nullptr) continue;
      for (const ClientId client : send->clients) {
        CompressedUpdate update = update_of(client, send->round, {1});
        const auto k = static_cast<double>(client);
        set_named_metrics(update.info.notes,
                          {{"loss", {k * (k + 1), k + 1}}, {"auc", {0.5, client == 3 ? 1. : 0.}}});
        events.emplace_back(Arrived{update});
      }
    }
  }
  ADD_FAILURE() << "no round has ended";
  return {};
}

TEST(NamedMetricsOfARound, AreWeightedMeansInEveryMode) {
  const NamedMetrics expected{{"auc", {0.5, 1}}, {"loss", {20, 10}}};
  EXPECT_EQ(named_in_first_round({}), expected);
  EXPECT_EQ(named_in_first_round({{"sync.mode", "buffered"}, {"sync.buffer", "4"}}), expected);
  EXPECT_EQ(named_in_first_round({{"topology.name", "tree"}}), expected);
  EXPECT_EQ(named_in_first_round({{"topology.name", "tree"}, {"topology.tree.fanout", "2,2"}}), expected);
}

TEST(NamedMetricsOfARound, AreDroppedInAPrivateRun) {
  EXPECT_EQ(named_in_first_round({{"privacy.mechanism", "gaussian"},
                                  {"privacy.placement", "client"},
                                  {"privacy.clip_norm", "1"},
                                  {"privacy.noise_multiplier", "1"}}),
            NamedMetrics{});
}

}  // namespace
}  // namespace gossamer
