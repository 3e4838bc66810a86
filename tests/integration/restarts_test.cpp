// kill -9 of the server, again and again: it goes on inside the round, and the model is that of a run that
// nobody disturbed.
#include <gmock/gmock.h>

#include <csignal>
#include <fstream>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

struct Restarted {
  std::string name;
  Words keys;
  FleetShape shape{};
};
std::ostream& operator<<(std::ostream& out, const Restarted& restarted) { return out << restarted.name; }

void kill_server_repeatedly(Fleet& fleet) {
  for (int kill = 0; kill < 4; ++kill) {
    ASSERT_TRUE(fleet.wait_for_rounds(fleet.rounds() + 7)) << fleet.root().output();
    fleet.root().signal(SIGKILL);
    EXPECT_EQ(fleet.root().wait(kLimit), 128 + SIGKILL);
    EXPECT_THAT(fleet.root().output(), ::testing::Not(::testing::HasSubstr("another model")));
    fleet.restart_root({"--run.resume"});
  }
}

class Restarts : public ::testing::TestWithParam<Restarted> {};

TEST_P(Restarts, MakeTheSameModel) {
  const TemporaryFolder folder;
  const Words keys = Words{"--data.clients",   "4",  "--model.name", "mlp", "--run.rounds", "120",
                           "--run.eval_every", "20", "--run.seed",   "5"} +
                     GetParam().keys;
  Fleet fleet(keys, folder, GetParam().shape);
  ASSERT_NO_FATAL_FAILURE(kill_server_repeatedly(fleet));
  const nlohmann::json summary = fleet.finish();
  fleet.expect_others_end(0);
  EXPECT_EQ(summary.at("rounds"), 120);
  EXPECT_EQ(fleet.rounds(), 120);
  const auto straight = run_to_end({kProgram, "simulate"}, keys, folder / "straight");
  EXPECT_EQ(summary.at("model_sha256"), straight.at("model_sha256"));
  EXPECT_EQ(summary.at("final_test_accuracy"), straight.at("final_test_accuracy"));
  EXPECT_EQ(summary.value("epsilon", nlohmann::json()), straight.value("epsilon", nlohmann::json()));
  EXPECT_FALSE(std::filesystem::exists(fleet.out() / "journal.bin"));
}

// Clients keep what compression has left out, so an update that is lost or counts twice changes the model.
INSTANTIATE_TEST_SUITE_P(
    OfTheServer, Restarts,
    ::testing::Values(Restarted{"WithoutCheckpoint",
                                {"--cohort.fraction", "1", "--compression.up", "top_k",
                                 "--server.checkpoint_every", "1000"}},
                      Restarted{"WithCheckpoints",
                                {"--cohort.fraction", "0.5", "--compression.up", "one_bit",
                                 "--server.checkpoint_every", "3"}},
                      Restarted{"WithoutJournal",
                                {"--cohort.fraction", "0.5", "--compression.up", "one_bit",
                                 "--server.checkpoint_every", "3", "--server.journal", "false"}},
                      Restarted{
                          "WithCentralNoise",
                          {"--cohort.fraction", "0.5", "--cohort.sampler", "poisson", "--privacy.mechanism",
                           "gaussian", "--privacy.placement", "central", "--privacy.clip_norm", "0.1",
                           "--privacy.noise_multiplier", "1", "--privacy.accountant", "rdp",
                           "--privacy.insecure_seed", "1", "--client.lr", "0.001"}},
                      Restarted{"AtTheRootOfATree",
                                {"--cohort.fraction", "1", "--compression.up", "top_k", "--topology.name",
                                 "tree", "--topology.tree.fanout", "2", "--server.checkpoint_every", "1000"},
                                {4, {-1, -1}, {0, 0, 1, 1}}},
                      Restarted{"WithAdam",
                                {"--cohort.fraction", "1", "--server.optimizer", "adam", "--server.lr",
                                 "0.01", "--server.checkpoint_every", "10"}}),
    [](const auto& tested) { return tested.param.name; });

// With one client the order of exchanges is fixed, and a client that stops asking stops the run.
TEST(RestartsOnRequest, MakeTheSameModel) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients",
                   "1",
                   "--cohort.fraction",
                   "1",
                   "--model.name",
                   "mlp",
                   "--run.rounds",
                   "300",
                   "--run.eval_every",
                   "100",
                   "--algorithm.name",
                   "easgd",
                   "--sync.mode",
                   "async",
                   "--sync.pull",
                   "on_request",
                   "--client.local_steps",
                   "2",
                   "--network.emulated_latency_ms",
                   "2"};
  Fleet fleet(keys, folder, {1, {}, {}});
  ASSERT_NO_FATAL_FAILURE(kill_server_repeatedly(fleet));
  const TemporaryFolder other;
  EXPECT_EQ(fleet.finish().at("model_sha256"), Fleet(keys, other, {1, {}, {}}).finish().at("model_sha256"));
}

TEST(RestartWithATypo, LeavesTheRunsConfiguration) {
  const TemporaryFolder folder;
  const Words keys{"--model.name", "logistic", "--run.rounds", "1"};
  run_to_end({kProgram, "simulate"}, keys, folder / "run");
  const std::string config = read_file(folder / "run/config.ini");
  Process again(
      Words{kProgram, "simulate", "--run.out", folder / "run", "--run.resume", "--client.lr", "0.7"} + keys,
      folder / "again.log");
  EXPECT_EQ(again.wait(kLimit), 2);
  EXPECT_EQ(read_file(folder / "run/config.ini"), config);
}

// The clients of a run are those of the next.
TEST(SeveralConfigurations, AreOneRunAfterTheOther) {
  const TemporaryFolder folder;
  Words files;
  for (const std::string model : {"logistic", "mlp"}) {
    const std::string file = folder / (model + ".ini");
    std::ofstream(file) << "[run]\nrounds = 5\nout = " << (folder / model).string()
                        << "\n[model]\nname = " << model << "\n[data]\nclients = 2\n[cohort]\nfraction = 1\n";
    files.push_back(file);
  }
  const std::string address = "tcp://127.0.0.1:" + std::to_string(free_port());
  Process server(Words{kProgram, "server"} + files + Words{"--server.listen", address},
                 folder / "server.log");
  std::vector<std::unique_ptr<Process>> clients;
  for (const std::string id : {"0", "1"}) {
    clients.push_back(std::make_unique<Process>(
        Words{kProgram, "client"} + files + Words{"--server.connect", address, "--client.id", id},
        folder / ("client" + id)));
  }
  EXPECT_EQ(server.wait(kLimit), 0) << server.output();
  for (const auto& client : clients) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
  for (const std::string model : {"logistic", "mlp"}) {
    EXPECT_EQ(finish(server, folder / model).at("stopped_by"), "rounds");
  }
}

}  // namespace
}  // namespace gossamer::testing
