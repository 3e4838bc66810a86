// topology.min_peers with real processes.
#include <gmock/gmock.h>

#include <algorithm>
#include <csignal>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;

const Words kThreePeers{"--data.clients", "3", "--model.name", "logistic", "--run.seed", "5", "-q"};
const Words kEndlessPeers = kThreePeers + Words{"--run.rounds", "100000", "--topology.min_peers", "2"};
const FleetShape kThree{3, {}, {}};

TEST(SurvivingPeers, WithoutALossTheModelAndTheBytesAreThoseOfASimulation) {
  const TemporaryFolder folder;
  const Words keys = kThreePeers + Words{"--topology.name",  "ring",          "--run.rounds",     "4",
                                         "--data.partition", "quantity_skew", "--run.eval_every", "3"};
  const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, keys, folder / "simulate"));
  Fleet fleet(keys + Words{"--topology.min_peers", "2"}, folder, kThree);
  EXPECT_EQ(outcome_of(fleet.finish()), simulated);
  fleet.expect_others_end(0);
}

// Client 0 shows the models. After it has come back it is the only witness of the model that it was sent.
TEST(SurvivingPeers, AKilledPeerIsLeftOutAndJoinsAgainWithTheModel) {
  const TemporaryFolder folder;
  Fleet fleet(kEndlessPeers + Words{"--topology.name", "ring", "--run.eval_every", "1"}, folder, kThree);
  ASSERT_TRUE(fleet.wait_for_rounds(5)) << fleet.root().output();
  fleet.client(0).signal(SIGKILL);
  Fleet::expect_end(fleet.client(0), 128 + SIGKILL);
  ASSERT_TRUE(fleet.wait_for_clients(2)) << fleet.root().output();
  ASSERT_TRUE(fleet.wait_for_rounds(fleet.rounds() + 2)) << fleet.root().output();
  const double before = fleet.last_round().at("test_accuracy");
  fleet.restart_client(0);
  ASSERT_TRUE(fleet.wait_for_clients(3)) << fleet.root().output();
  fleet.root().signal(SIGTERM);
  const auto summary = fleet.finish();
  EXPECT_EQ(summary.at("stopped_by"), "signal");
  EXPECT_GT(summary.at("final_test_accuracy"), before - 0.05);
  fleet.expect_others_end(0);
}

// Stops the run, and expects the files of a simulation of as many rounds.
void expect_undisturbed(Fleet& fleet, const Words& keys, const TemporaryFolder& folder) {
  ASSERT_TRUE(fleet.wait_for_rounds(fleet.rounds() + 3)) << fleet.root().output();
  fleet.root().signal(SIGTERM);
  const auto summary = fleet.finish();
  fleet.expect_others_end(0);
  const auto simulated = run_to_end(
      {kProgram, "simulate"}, keys + Words{"--run.rounds", summary.at("rounds").dump()}, folder / "simulate");
  for (const char* field : {"model_sha256", "best_round", "best_test_accuracy"})
    EXPECT_EQ(summary.at(field), simulated.at(field)) << field;
  EXPECT_EQ(fleet.rounds(), summary.at("rounds"));
}

const Words kAllNeeded{"--run.rounds", "100000", "--topology.min_peers", "3"};

TEST(SurvivingPeers, PeersOutliveTheirServerWithTheirResiduals) {
  const TemporaryFolder folder;
  const Words keys = kThreePeers + Words{"--topology.name",
                                         "ring",
                                         "--compression.up",
                                         "top_k",
                                         "--compression.top_k.density",
                                         "0.01",
                                         "--server.checkpoint_every",
                                         "1000"};
  Fleet fleet(keys + kAllNeeded, folder, kThree);
  ASSERT_TRUE(fleet.wait_for_rounds(20)) << fleet.root().output();
  fleet.root().signal(SIGKILL);
  Fleet::expect_end(fleet.root(), 128 + SIGKILL);
  const std::string metrics = read_file(fleet.out() / "metrics.jsonl");
  const std::int64_t before = fleet.rounds();
  fleet.restart_root({"--run.resume"});
  ASSERT_TRUE(fleet.wait_for_rounds(before + 1)) << fleet.root().output();
  expect_undisturbed(fleet, keys, folder);
  // These rounds were not made again: their lines have the same times.
  const std::size_t kept = metrics.size() / 2;
  EXPECT_EQ(read_file(fleet.out() / "metrics.jsonl").substr(0, kept), metrics.substr(0, kept));
}

// The others wait for it, so every round has all three.
TEST(SurvivingPeers, APeerOfCommonStepsComesBackWithTheOptimizersState) {
  const TemporaryFolder folder;
  const Words keys = kThreePeers + Words{"--topology.name",
                                         "ring",
                                         "--algorithm.name",
                                         "sync_sgd",
                                         "--client.optimizer",
                                         "adam",
                                         "--client.local_steps",
                                         "3",
                                         "--algorithm.sync_sgd.factors",
                                         "never"};
  Fleet fleet(keys + kAllNeeded, folder, kThree);
  ASSERT_TRUE(fleet.wait_for_rounds(5)) << fleet.root().output();
  fleet.client(0).signal(SIGKILL);
  Fleet::expect_end(fleet.client(0), 128 + SIGKILL);
  fleet.restart_client(0);
  expect_undisturbed(fleet, keys, folder);
}

// The second checkpoint lacks the momentum of client 2.
TEST(SurvivingPeers, ARunIsResumedWithFewerPeersAndThenWithAll) {
  const TemporaryFolder folder;
  Fleet fleet(
      kEndlessPeers + Words{"--topology.name", "ring", "--algorithm.name", "sync_sgd", "--client.momentum",
                            "0.9", "--client.local_steps", "3", "--compression.up", "one_bit"},
      folder, kThree);
  for (const int peers : {3, 2, 3}) {
    if (fleet.rounds() > 0) {
      fleet.restart_root({"--run.resume", "--server.peers_timeout_s", peers == 2 ? "0" : "1000"});
      for (int k = 0; k < peers; ++k) fleet.restart_client(k);
    }
    ASSERT_TRUE(fleet.wait_for_rounds(fleet.rounds() + 3)) << fleet.root().output();
    fleet.root().signal(SIGTERM);
    EXPECT_EQ(fleet.finish().at("stopped_by"), "signal");
    fleet.expect_others_end(0);
    EXPECT_EQ(fleet.last_round().at("clients"), peers);
  }
}

TEST(SurvivingPeers, AHangingPeerIsLeftOutAndTooFewEndTheRun) {
  const TemporaryFolder folder;
  Fleet fleet(kEndlessPeers + Words{"--topology.name", "all_to_all", "--server.client_timeout_s", "5",
                                    "--server.peers_timeout_s", "0"},
              folder, kThree);
  ASSERT_TRUE(fleet.wait_for_rounds(2)) << fleet.root().output();
  fleet.client(1).signal(SIGSTOP);
  ASSERT_TRUE(fleet.wait_for_clients(2)) << fleet.root().output();
  fleet.client(1).signal(SIGKILL);
  fleet.client(2).signal(SIGTERM);
  fleet.finish(3);
  EXPECT_THAT(fleet.root().output(), HasSubstr("1 of 3 peers are left, topology.min_peers = 2"));
  Fleet::expect_end(fleet.client(0), 3);
}

TEST(SurvivingPeers, OtherFeaturesAreRefusedByName) {
  const TemporaryFolder folder;
  const std::vector<std::pair<Words, std::string>> cases{
      {{"simulate", "--topology.name", "ring"}, "gossamer client"},
      {{"server", "--topology.name", "parameter_server"}, "topology.name = parameter_server"},
      {{"server", "--topology.name", "ring", "--data.clients", "1"}, "at most data.clients"},
      {{"server", "--topology.name", "ring", "--algorithm.name", "sync_sgd", "--algorithm.sync_sgd.factors",
        "shorter"},
       "algorithm.sync_sgd.factors = shorter"},
      {{"server", "--topology.name", "ring", "--privacy.mechanism", "gaussian", "--privacy.placement",
        "client", "--privacy.noise_multiplier", "1", "--privacy.clip_norm", "1"},
       "privacy.placement = client"},
  };
  for (const auto& [words, says] : cases) {
    Process process(Words{kProgram} + words + Words{"--topology.min_peers", "2", "--dry-run"},
                    folder / "log");
    EXPECT_EQ(process.wait(kLimit), 2) << process.output();
    EXPECT_THAT(process.output(), HasSubstr("topology.min_peers = 2"));
    EXPECT_THAT(process.output(), HasSubstr(says));
    EXPECT_EQ(std::ranges::count(process.output(), '\n'), 1) << process.output();
  }
}

}  // namespace
}  // namespace gossamer::testing
