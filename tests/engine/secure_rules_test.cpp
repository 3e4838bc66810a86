#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/cohort/cohort_size.h"
#include "core/error.h"
#include "core/settings/key_scope.h"
#include "privacy/secure_sum/settings.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

Options with_secure_sum(testing::GivenKeys keys, RunsIn place = RunsIn::simulation) {
  keys.insert(keys.begin(), {"privacy.secure_aggregation", "bonawitz"});
  return testing::resolved_for(place, keys);
}

std::string sum_refusal(const testing::GivenKeys& keys, RunsIn place = RunsIn::simulation) {
  try {
    with_secure_sum(keys, place);
  } catch (const ConfigError& error) {
    return error.what();
  }
  return "";
}

TEST(SecureRules, OneKeyIsEnoughForAnyNumberOfClientsFromThree) {
  for (std::int64_t clients = 3; clients <= 120; ++clients) {
    for (const char* roster : {"", "roster.txt"}) {
      Options options =
          with_secure_sum({{"data.clients", std::to_string(clients)}, {"security.roster", roster}});
      EXPECT_EQ(cohort_size(options),
                std::clamp<std::int64_t>((clients + 5) / 10, std::min<std::int64_t>(clients, 10), clients));
      EXPECT_EQ(options.integer("cohort.min_size"), 3);
      EXPECT_EQ(options.flag("privacy.signed"), *roster != '\0');
      const std::uint64_t digest = options.digest();
      resolve(options, RunsIn::simulation, 100);
      EXPECT_EQ(options.digest(), digest);
    }
  }
}

TEST(SecureRules, ARefusalBeginsWithTheKeyThatNeedsSingleUpdates) {
  const std::vector<testing::GivenKeys> cases{
      {{"server.aggregator", "median"}},
      {{"topology.name", "ring"}},
      {{"topology.name", "gossip"}},
      {{"server.shards", "2"}},
      {{"privacy.placement", "central"}},
      {{"cohort.size", "2"}},
      {{"server.outlier_factor", "5"}},
      {{"algorithm.name", "adaptive_tau"}},
      {{"cohort.sampler", "power_of_choice"}},
      {{"cohort.sampler", "utility"}},
      {{"compression.up", "top_k"}},
      {{"compression.up", "auto"}},
      {{"sync.backup_workers", "1"}},
      {{"sync.late", "finish"}},
      {{"server.start_clients", "2"}},
      {{"devices.dropout", "0.1"}, {"algorithm.name", "scaffold"}},
      {{"run.metric", "auc"}, {"server.evaluate", "clients"}},
      {{"server.evaluate", "clients"}, {"topology.name", "tree"}},
      {{"run.resume", "true"}, {"topology.name", "tree"}},
      {{"topology.name", "tree"}, {"privacy.secure_aggregation", "two_servers"}},
      {{"security.roster", "roster.txt"}, {"privacy.signed", "false"}},
      {{"security.signing_key", "0.sign"}},
      {{"model.initial", "m.pt"}, {"model.personal", "fc2"}, {"security.roster", "roster.txt"}},
      {{"server.second", "tcp://127.0.0.1:1"}},
      {{"privacy.lost", "0.1"}, {"privacy.secure_aggregation", "none"}},
      {{"security.roster", "roster.txt"}, {"privacy.secure_aggregation", "none"}}};
  for (const testing::GivenKeys& keys : cases)
    EXPECT_THAT(sum_refusal(keys), ::testing::StartsWith(keys[0].first + " = " + keys[0].second + ": "));
}

TEST(SecureRules, RoundsAreInLockstep) {
  const std::vector<testing::GivenKeys> cases{{{"sync.mode", "async"}},
                                              {{"algorithm.name", "fedbuff"}},
                                              {{"topology.name", "tree"}, {"topology.tree.sync", "ssp"}}};
  for (const testing::GivenKeys& keys : cases)
    EXPECT_THAT(sum_refusal(keys), ::testing::StartsWith("privacy.secure_aggregation = bonawitz: "));
}

TEST(SecureRules, MethodsThatNeedOnlyTheSumAreAccepted) {
  for (const char* algorithm : {"fedavg", "fedsgd", "fedprox", "scaffold", "fednova", "feddyn", "diloco",
                                "local_sgd", "lbfgs", "conjugate_gradient"})
    EXPECT_EQ(sum_refusal({{"algorithm.name", algorithm}}), "");
  const testing::GivenKeys others{{"server.optimizer", "adam"},   {"cohort.deadline_s", "5"},
                                  {"cohort.sampler", "poisson"},  {"compression.down", "qsgd"},
                                  {"server.evaluate", "clients"}, {"topology.name", "tree"},
                                  {"attack.name", "sign_flip"},   {"server.outlier_factor", "0"}};
  for (const auto& key : others) EXPECT_EQ(sum_refusal({key}), "");
}

TEST(SecureRules, TheCohortMustOutlastItsLossesAndColluders) {
  using ::testing::HasSubstr;
  EXPECT_THAT(sum_refusal({{"data.clients", "2"}}), HasSubstr("privacy.least_cohort = 3"));
  EXPECT_EQ(sum_refusal({{"data.clients", "2"}, {"privacy.least_cohort", "2"}}), "");
  EXPECT_THAT(sum_refusal({{"cohort.fraction", "0.02"}}), HasSubstr("a cohort has 2 clients"));
  EXPECT_THAT(sum_refusal({{"cohort.size", "12"}, {"privacy.least_cohort", "10"}}), HasSubstr("3 lost"));
  EXPECT_THAT(sum_refusal({{"cohort.size", "10"}, {"privacy.least_colluding", "7"}}),
              HasSubstr("7 colluding"));
  EXPECT_EQ(sum_refusal({{"cohort.size", "10"}, {"privacy.lost", "0.5"}}), "");
  EXPECT_THAT(sum_refusal({{"cohort.size", "10"}, {"privacy.lost", "0.5"}, {"security.roster", "r"}}),
              HasSubstr("colluding + 2 * lost < clients"));
  EXPECT_THAT(sum_refusal({{"data.clients", "20000"}, {"cohort.fraction", "1"}}), HasSubstr("at most 16384"));
  EXPECT_THAT(sum_refusal({{"data.clients", "5"}, {"topology.name", "tree"}}), HasSubstr("has 2 clients"));
}

TEST(SecureRules, AFleetHasNoStandInAndNoRosterOnOneSide) {
  const std::pair<std::string, std::string> two{"privacy.secure_aggregation", "two_servers"};
  EXPECT_EQ(sum_refusal({two}), "");
  for (const RunsIn place : {RunsIn::mpi, RunsIn::zmq})
    EXPECT_THAT(sum_refusal({two}, place), ::testing::StartsWith("security.second_server_key is missing"));
  EXPECT_THAT(sum_refusal({{"privacy.signed", "true"}}), ::testing::StartsWith("security.roster is missing"));
  for (const char* key : {"privacy.least_cohort", "security.roster", "security.second_server_key"})
    EXPECT_EQ(scope_of(*full_schema()->find(key)), Scope::site) << key;
}

}  // namespace
}  // namespace gossamer
