// The calibration in a coordinator's rounds, with the configuration's rules.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "core/tensors/value_range.h"
#include "engine/settings/configuration.h"
#include "server/phases/registry.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;

// A weight and one range. Each update tries to move both.
struct CalibratedRun {
  CalibratedRun(const std::map<std::string, std::string>& keys,
                const std::vector<std::vector<float>>& sites) {
    Options options(full_schema());
    options.set("data.clients", std::to_string(sites.size()));
    options.set("cohort.fraction", "1");
    options.set("run.rounds", "5");
    for (const auto& [key, value] : keys) options.set(key, value);
    resolve(options, RunsIn::simulation);
    const auto layout = std::make_shared<const ParameterLayout>(
        std::vector<TensorSpec>{{"w", {1}, 0, 1, TensorRole::parameter}, range_tensor("input")});
    const auto coordinator = make_server_coordinator(
        options, std::make_shared<Parameters>(Parameters{layout, FloatBuffer(3, 0.0F)}), Children{},
        make_round_phases(options, *layout));
    std::deque<Event> events;
    for (std::size_t client = 0; client < sites.size(); ++client)
      events.emplace_back(Joined{static_cast<ClientId>(client)});
    for (; !events.empty(); events.pop_front()) {
      for (const Action& action : coordinator->handle(events.front(), 0)) {
        if (std::holds_alternative<Commit>(action)) {
          highs.push_back(coordinator->model()->values[2]);
          low = coordinator->model()->values[1];
          events.emplace_back(Committed{});
        } else if (const auto* refusal = std::get_if<Refuse>(&action)) {
          refused.push_back(refusal->client);
        } else if (const auto* send = std::get_if<SendModel>(&action)) {
          for (const ClientId client : send->clients)
            events.emplace_back(Arrived{answer(client, *send, sites[static_cast<std::size_t>(client)])});
        }
      }
    }
  }

  static CompressedUpdate answer(ClientId client, const SendModel& send, const std::vector<float>& range) {
    if (send.terms.task == WorkTerms::kTrain) return update_of(client, send.round, {1, -1, 1});
    CompressedUpdate update = update_of(client, send.round, range);
    update.info.notes.set(AnswerNote{send.terms.task});
    update.info.sequence = static_cast<std::uint64_t>(send.terms.steps);
    return update;
  }

  std::vector<float> highs;  // after each round
  float low = 0;
  std::vector<ClientId> refused;
};

TEST(Calibration, OnlyTheLastModelHasTheWidestRangeOfAllSites) {
  const CalibratedRun run({{"quantization.method", "calibrate"}}, {{-1, 2}, {0, 3}, {0, 0}});
  EXPECT_THAT(run.highs, ElementsAre(0, 0, 0, 0, 3));
  EXPECT_EQ(run.low, -1);
}

TEST(Calibration, EachEvaluatedModelHasRangesIfTheRunMayEndEarly) {
  const CalibratedRun run(
      {{"quantization.method", "calibrate"}, {"run.patience", "9"}, {"run.eval_every", "2"}}, {{0, 2}});
  EXPECT_THAT(run.highs, ElementsAre(0, 2, 0, 2, 2));
}

TEST(Calibration, TheGridOfAwareRoundsStaysFromTheWarmUpOn) {
  EXPECT_THAT(CalibratedRun({{"quantization.method", "aware"}}, {{0, 2}}).highs, ElementsAre(0, 0, 0, 2, 2));
  EXPECT_THAT(
      CalibratedRun({{"quantization.method", "aware"}, {"quantization.warmup_rounds", "2"}}, {{0, 2}}).highs,
      ElementsAre(0, 2, 2, 2, 2));
}

TEST(Calibration, AWildSiteWidensARangeToFourTimesTheMedian) {
  const CalibratedRun run({{"quantization.method", "calibrate"}}, {{0, 1}, {0, 2}, {-1e30F, 1e30F}});
  EXPECT_EQ(run.highs.back(), 8);
  EXPECT_EQ(run.low, -8);
}

TEST(Calibration, InvalidRangesAreRefused) {
  const CalibratedRun run({{"quantization.method", "calibrate"}},
                          {{0, 1}, {5, 6}, {0, 7, 7}, {0, std::numeric_limits<float>::infinity()}});
  EXPECT_THAT(run.refused, ElementsAre(1, 2, 3));
  EXPECT_EQ(run.highs.back(), 1);
}

}  // namespace
}  // namespace gossamer
