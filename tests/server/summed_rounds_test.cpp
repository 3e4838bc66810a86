// Rounds with secure aggregation, through the real coordinator and real journeys.
#include <gmock/gmock.h>

#include "comms/codec.h"
#include "core/notes/step_report.h"
#include "core/rng.h"
#include "privacy/sum_wire.h"
#include "server/sums/secure_sums.h"
#include "tests/server/coordinator_support.h"
#include "tests/server/summed_fleet.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

const std::map<std::string, SumKeys> kSchemes{
    {"bonawitz", {}},
    {"roster", {{"privacy.signed", "true"}}},
    {"two_servers", {{"privacy.secure_aggregation", "two_servers"}}}};

SumKeys merged(SumKeys keys, const SumKeys& more) {
  keys.insert(more.begin(), more.end());
  return keys;
}

std::set<ClientId> all_of(std::int64_t clients) {
  std::set<ClientId> all;
  for (ClientId client = 0; client < clients; ++client) all.insert(client);
  return all;
}

// These clients never get the questions of one turn in one round.
void silence(SummedFleet& fleet, Round round, Turn turn, const std::set<ClientId>& clients) {
  fleet.on_question = [=](const Frame& question) {
    return question.header.round != round || turn_of(question) != turn ||
           !clients.contains(question.header.client);
  };
}

class EachScheme : public ::testing::TestWithParam<std::string> {
 protected:
  static SumKeys keys(SumKeys own) { return merged(std::move(own), kSchemes.at(GetParam())); }
  static std::vector<Turn> turns() {
    if (GetParam() == "two_servers") return {Turn::request};
    std::vector<Turn> all{Turn::advertise, Turn::share, Turn::boxes, Turn::request, Turn::unmask};
    if (GetParam() == "roster") all.push_back(Turn::consistency);
    return all;
  }
};

TEST_P(EachScheme, ThirtyClientsWithUpToAThirdLostGiveTheSurvivorsSumBitForBit) {
  constexpr std::int64_t kThirty = 30;
  const std::map<std::string, Round> rounds{{"bonawitz", 8}, {"roster", 3}, {"two_servers", 22}};
  SummedFleet fleet(kThirty, keys({{"run.rounds", std::to_string(rounds.at(GetParam()))},
                                   {"privacy.lost", "0.34"},
                                   {"cohort.deadline_s", "5"}}));
  Rng rng(1, Purpose::test);
  std::map<Round, std::map<ClientId, Turn>> losses;
  for (Round round = 1; round <= rounds.at(GetParam()); ++round) {
    const std::size_t count = round % 2 == 1 ? 10 : rng.below(10);
    while (losses[round].size() < count)
      losses[round].emplace(rng.below(kThirty), turns()[rng.below(turns().size())]);
  }
  std::set<std::pair<Round, ClientId>> killed;
  // Even clients fall silent; odd ones are killed, and are back at once without their secrets.
  fleet.on_question = [&](const Frame& question) {
    const ClientId client = question.header.client;
    const auto loss = losses[question.header.round].find(client);
    if (loss == losses[question.header.round].end() || loss->second != turn_of(question)) return true;
    if (client % 2 == 0 || GetParam() == "two_servers") return false;
    fleet.sites.restart(client, false);
    if (!killed.emplace(question.header.round, client).second) return true;
    fleet.frames.push_back(encode_text(FrameType::leave, 0, client, "killed"));
    return false;
  };
  fleet.join_all();
  fleet.run();
  ASSERT_TRUE(fleet.end && fleet.end->success);
  for (const Commit& commit : fleet.commits) {
    const Round round = commit.metrics.round;
    std::set<ClientId> survivors = all_of(kThirty);
    for (const auto& [client, turn] : losses[round]) {
      if (turn != Turn::consistency && turn != Turn::unmask) survivors.erase(client);
    }
    EXPECT_EQ(commit.metrics.sums_given_up, 0) << commit.note;
    EXPECT_EQ(commit.metrics.clients, std::ssize(survivors));
    EXPECT_EQ(commit.metrics.dropped + commit.metrics.rejected, kThirty - std::ssize(survivors));
    EXPECT_TRUE(fleet.is_exact(round, survivors)) << "round " << round;
  }
  EXPECT_EQ(std::ssize(fleet.commits), rounds.at(GetParam()));
}

TEST_P(EachScheme, BelowTheThresholdTheRoundIsGivenUpAndTheNextOneCounts) {
  for (const Turn turn : turns()) {
    SummedFleet fleet(5, keys({{"run.rounds", "3"}, {"cohort.deadline_s", "5"}}));
    silence(fleet, 2, turn, {1, 3});
    fleet.join_all();
    fleet.run();
    ASSERT_TRUE(fleet.end && fleet.end->success);
    const Commit& lost = fleet.commits.at(1);
    EXPECT_EQ(fleet.models[2], fleet.models[1]);
    EXPECT_EQ(lost.metrics.clients, 0);
    EXPECT_EQ(lost.metrics.dropped, turn <= Turn::request ? 2 : 0);
    EXPECT_EQ(lost.metrics.sums_given_up, 1);
    EXPECT_EQ(lost.weight, 0);
    EXPECT_THAT(lost.note, HasSubstr("the secure aggregation of the updates is given up: step "));
    EXPECT_THAT(lost.note, HasSubstr("expected at least 4"));
    EXPECT_TRUE(fleet.is_exact(3, all_of(5))) << fleet.commits.at(2).note;
    EXPECT_TRUE(fleet.refusals.empty());
  }
}

TEST_P(EachScheme, AModelThatStaysAsItIsCanBeSummedRoundAfterRound) {
  for (const char* down : {"none", "fp16", "top_k"}) {
    SummedFleet fleet(3, keys({{"run.rounds", GetParam() == "two_servers" ? "80" : "6"},
                               {"compression.down", down},
                               {"compression.min_size", "1"}}));
    fleet.sites.train = [&](const Assignment& work) {
      for (const float value : work.model.values) EXPECT_LT(std::abs(value), 1e-4) << down;
      return Update{{{.weight = 1}, FloatBuffer(4, 0.0F)}};
    };
    fleet.join_all();
    fleet.run();
    ASSERT_TRUE(fleet.end && fleet.end->success);
    for (const Commit& commit : fleet.commits) ASSERT_EQ(commit.metrics.clients, 3) << down << commit.note;
    EXPECT_EQ(fleet.models.back()->values, fleet.models.front()->values);
  }
}

TEST_P(EachScheme, AServerThatGoesBackWithoutItsJournalGetsNoSumTwiceAndGoesOn) {
  SummedFleet fleet(4, keys({{"run.rounds", "6"}}));
  fleet.has_journal = false;
  fleet.checkpoints = [&] { return fleet.commits.size() == 1; };
  fleet.join_all();
  while (fleet.commits.size() < 3) ASSERT_TRUE(fleet.deliver());
  fleet.frames.clear();
  fleet.restart_server();
  fleet.join_all();
  fleet.run();
  ASSERT_TRUE(fleet.end && fleet.end->success);
  EXPECT_EQ(fleet.models[3]->values, fleet.models[1]->values);
  EXPECT_TRUE(fleet.is_exact(5, all_of(4)));
  EXPECT_TRUE(fleet.is_exact(6, all_of(4)));
}

TEST_P(EachScheme, NoFrameIsLongerThanTheLimit) {
  SummedFleet fleet(12, keys({{"run.rounds", "1"}}));
  const std::uint64_t limit =
      most_sum_bytes(fleet.sites.options, *fleet.sites.initial->layout, 13 * sizeof(float), 0, 0);
  fleet.join_all();
  while (!fleet.end) {
    ASSERT_LE(fleet.frames.at(0).payload.size(), limit);
    fleet.deliver();
  }
}

INSTANTIATE_TEST_SUITE_P(Sums, EachScheme, ::testing::Values("bonawitz", "roster", "two_servers"),
                         [](const auto& scheme) { return scheme.param; });

// The same run without secure aggregation.
std::pair<std::shared_ptr<const Parameters>, RoundMetrics> plain_run(const SummedSites& sites) {
  Options options = sites.options;
  options.set("privacy.secure_aggregation", "none");
  const auto coordinator = make_server_coordinator(options, sites.initial);
  join_all(*coordinator);
  RoundMetrics last;
  for (Round round = 1; round <= options.integer("run.rounds"); ++round) {
    const auto model = coordinator->model();
    for (ClientId client = 0; client < coordinator->population(); ++client) {
      Update update = sites.train({client, round, {}, {model, model->values}});
      update.info.client = client;
      update.info.round = round;
      const Actions actions =
          coordinator->arrived({update.info, as_they_are(SharedFloats::of(update.values))}, 0);
      if (const Commit* commit = commit_in(actions)) last = commit->metrics;
    }
    coordinator->committed(std::nullopt, 0);
  }
  return {coordinator->model(), last};
}

RoundMetrics expect_plain_result(SummedFleet& fleet) {
  fleet.join_all();
  fleet.run();
  const auto [model, metrics] = plain_run(fleet.sites);
  EXPECT_THAT(fleet.models.back()->values, ::testing::Pointwise(::testing::FloatNear(1e-4F), model->values));
  EXPECT_NE(model->values, fleet.sites.initial->values);
  EXPECT_EQ(fleet.commits.back().metrics.samples, metrics.samples);
  EXPECT_NEAR(fleet.commits.back().metrics.train_loss, metrics.train_loss, 1e-6);
  return metrics;
}

TEST(SummedRounds, ARunThatIsStartedAgainFailsInItsFirstRound) {
  for (const auto& [name, scheme] : kSchemes) {
    SummedFleet fleet(4, merged({{"run.rounds", "20"}}, scheme));
    fleet.has_journal = false;
    fleet.checkpoints = [] { return false; };
    fleet.join_all();
    while (fleet.commits.size() < 2) ASSERT_TRUE(fleet.deliver());
    fleet.frames.clear();
    fleet.restart_server();
    for (ClientId client = 0; client < 4; ++client) fleet.sites.restart(client, true);
    fleet.join_all();
    fleet.run();
    ASSERT_TRUE(fleet.end) << name;
    EXPECT_FALSE(fleet.end->success);
    EXPECT_THAT(fleet.end->reason, HasSubstr("another run.seed"));
    EXPECT_TRUE(fleet.commits.empty());
  }
}

TEST(SummedRounds, ARunFailsIfMostOfItsSumsAreGivenUpAlsoAcrossARestart) {
  for (const Round lost : {2, 3}) {
    SummedFleet fleet(3, {{"run.rounds", "4"}, {"cohort.deadline_s", "5"}});
    fleet.on_question = [&](const Frame& question) {
      return question.header.round > lost || question.header.client != 0;
    };
    fleet.join_all();
    while (fleet.commits.size() < 2) ASSERT_TRUE(fleet.deliver() || fleet.pass_deadline());
    fleet.restart_server();
    fleet.run();
    ASSERT_TRUE(fleet.end);
    EXPECT_EQ(fleet.end->success, lost == 2);
    EXPECT_THAT(fleet.end->reason,
                HasSubstr(lost == 2 ? "rounds" : "aggregation of 3 of 4 rounds was given up"));
  }
}

TEST(SummedRounds, EveryServerOptimizerAndWeightingGivesThePlainModel) {
  for (const std::string& optimizer : server_optimizers().names()) {
    for (const char* weighting : {"examples", "uniform"}) {
      SCOPED_TRACE(optimizer + ' ' + weighting);
      SummedFleet fleet(
          4, {{"run.rounds", "3"}, {"server.optimizer", optimizer}, {"server.weighting", weighting}});
      expect_plain_result(fleet);
    }
  }
}

TEST(SummedRounds, FedNovaDividesByItsEffectiveSteps) {
  SummedFleet fleet(4, {{"run.rounds", "2"}, {"algorithm.name", "fednova"}});
  fleet.sites.train = [&](const Assignment& work) {
    Update update = fleet.sites.own_update(work);
    const auto steps = static_cast<double>(1 + 3 * work.client);
    update.info.notes.set(StepReport{steps});
    update.info.weight /= steps;
    return update;
  };
  expect_plain_result(fleet);
}

TEST(SummedRounds, NamedMetricsAddUpAlthoughClientsHaveDifferentNames) {
  SummedFleet fleet(4, {{"run.rounds", "1"}, {"server.tensors_only", "true"}});
  fleet.sites.train = [&](const Assignment& work) {
    Update update = fleet.sites.own_update(work);
    NamedMetrics named{{"größe", {-0.25 * static_cast<double>(work.client), 2}}};
    for (int i = 0; i < 12; ++i) {
      if (i % 4 != work.client) named[std::string(60, 'm') + std::to_string(i)] = {1.5 * i, 1};
    }
    set_named_metrics(update.info.notes, named);
    return update;
  };
  const RoundMetrics plain = expect_plain_result(fleet);
  EXPECT_EQ(plain.named.size(), 13);
  EXPECT_EQ(fleet.commits.back().metrics.named, plain.named);
}

TEST(SummedRounds, AClientThatReturnsInsideAStepIsAskedAgain) {
  for (const Turn turn : {Turn::advertise, Turn::share, Turn::boxes, Turn::request, Turn::unmask}) {
    SummedFleet fleet(3, {{"run.rounds", "1"}});
    bool has_returned = false;
    fleet.on_question = [&](const Frame& question) {
      if (question.header.client != 1 || turn_of(question) != turn || std::exchange(has_returned, true))
        return true;
      fleet.sites.restart(1, true);
      fleet.tell(Joined{1});
      return false;
    };
    fleet.join_all();
    fleet.run();
    ASSERT_TRUE(fleet.end && fleet.end->success);
    EXPECT_TRUE(fleet.is_exact(1, all_of(3)));
  }
}

TEST(SummedRounds, AClientThatJoinsInsideARoundIsInTheNextOne) {
  SummedFleet fleet(4, {{"run.rounds", "2"}});
  for (ClientId client = 0; client < 3; ++client) fleet.tell(Joined{client});
  fleet.tell(Begin{});
  fleet.deliver();
  fleet.tell(Joined{3});
  fleet.run();
  EXPECT_TRUE(fleet.is_exact(1, all_of(3)));
  EXPECT_TRUE(fleet.is_exact(2, all_of(4)));
}

TEST(SummedRounds, AClientWithoutItsSecretsDeclinesAndStays) {
  SummedFleet fleet(4, {{"run.rounds", "2"}});
  fleet.on_question = [&](const Frame& question) {
    if (question.header.client == 2 && question.header.round == 1 && turn_of(question) == Turn::request)
      fleet.sites.restart(2, false);
    return true;
  };
  fleet.join_all();
  fleet.run();
  ASSERT_EQ(fleet.refusals.size(), 1);
  EXPECT_THAT(fleet.refusals[0].reason, HasSubstr("it declines the secure aggregation: "));
  EXPECT_EQ(fleet.commits.at(0).metrics.rejected, 1);
  EXPECT_TRUE(fleet.is_exact(1, {0, 1, 3}));
  EXPECT_TRUE(fleet.is_exact(2, all_of(4)));
}

TEST(SummedRounds, FewerUpdatesThanTheLeastCohortAreNotUnmasked) {
  SummedFleet fleet(8, {{"run.rounds", "1"}, {"cohort.min_size", "8"}, {"cohort.deadline_s", "5"}});
  fleet.on_question = [](const Frame& question) {
    EXPECT_NE(turn_of(question), Turn::unmask);
    return question.header.client != 0 || turn_of(question) != Turn::request;
  };
  fleet.join_all();
  fleet.run();
  ASSERT_TRUE(fleet.end);
  EXPECT_FALSE(fleet.end->success);
  EXPECT_EQ(fleet.end->reason,
            "no update counted: in round 1 the secure aggregation of the updates is given up: step mask: 7 "
            "of 8 clients "
            "are left: expected at least 8");
}

TEST(SummedRounds, ARunWithTooFewClientsForAnySumFailsInsteadOfUsingUpItsRounds) {
  SummedFleet fleet(4, {{"run.rounds", "9"}, {"cohort.min_size", "1"}});
  fleet.join_all();
  while (fleet.commits.empty()) ASSERT_TRUE(fleet.deliver());
  fleet.tell(Left{0, "killed"});
  fleet.tell(Left{1, "killed"});
  fleet.run();
  ASSERT_TRUE(fleet.end);
  EXPECT_FALSE(fleet.end->success);
  EXPECT_THAT(fleet.end->reason, HasSubstr("no secure aggregation is possible with the 2 connected clients"));
  EXPECT_EQ(fleet.commits.size(), 2);
}

TEST(SumRequests, ComeBackAsTheyWereSentAndAreCheckedForLength) {
  const SumRequest request{decline("model"), decline("invitation"), {{1, false}, {0, true}}};
  const SharedBytes payload = request.encode();
  const SumRequest read = SumRequest::decode(payload).value();
  EXPECT_EQ(reason_of_decline(read.content.bytes), "model");
  EXPECT_EQ(reason_of_decline(read.invitation.bytes), "invitation");
  EXPECT_EQ(read.bounds, request.bounds);
  for (std::size_t cut = request.content.size() + 1; cut <= payload.size(); ++cut)
    EXPECT_FALSE(SumRequest::decode({payload.owner, payload.bytes.subspan(cut)}));
}

TEST(Declines, HaveACodeUnlessAnEarlierReleaseHasStoredThem) {
  const SharedBytes coded = decline("why", FailureCode::answered_before);
  EXPECT_EQ(code_of_decline(coded.bytes), FailureCode::answered_before);
  EXPECT_EQ(reason_of_decline(coded.bytes), "why");
  const auto stored = std::as_bytes(std::span("\0why")).first(4);
  EXPECT_EQ(code_of_decline(stored), FailureCode::none);
  EXPECT_EQ(reason_of_decline(stored), "why");
  EXPECT_EQ(reason_of_decline(stored.first(1)), "");
}

}  // namespace
}  // namespace gossamer
