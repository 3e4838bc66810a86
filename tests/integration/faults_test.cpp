// One client's faults are its own: the run over ZeroMQ, under mpirun and in simulation goes on, or ends with
// a reason.
#include <gmock/gmock.h>

#include <csignal>
#include <fstream>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;

const Words kRun{"--data.clients", "3",   "--cohort.fraction", "1",  "--model.name", "logistic",
                 "--run.rounds",   "400", "--run.eval_every",  "50", "--run.seed",   "3"};

// A further process that says it is client 1 of this fleet.
std::unique_ptr<Process> intruder(const Fleet& fleet, const TemporaryFolder& folder, const Words& keys) {
  return std::make_unique<Process>(Words{kProgram, "client"} + kRun +
                                       Words{"--server.connect", fleet.address(), "--client.id", "1"} + keys,
                                   folder / "intruder.log");
}

TEST(Faults, WhoIsRefusedOrComesTwiceChangesNothing) {
  const TemporaryFolder folder;
  Fleet fleet(kRun, folder, {3, {}, {}});
  ASSERT_TRUE(fleet.wait_for_rounds(5)) << fleet.root().output();
  fleet.client(2).signal(SIGSTOP);  // or a fast machine ends the run before the intruders have come
  const auto other = intruder(fleet, folder, {"--client.lr", "100"});
  EXPECT_EQ(other->wait(kLimit), 2);
  EXPECT_THAT(other->output(), HasSubstr("client.lr = 100 here, 0.1 at the server"));
  const auto twin = intruder(fleet, folder, {});
  EXPECT_EQ(twin->wait(kLimit), 2);
  EXPECT_THAT(twin->output(), HasSubstr("client.id = 1 is taken by another client"));
  fleet.client(2).signal(SIGCONT);
  const nlohmann::json summary = fleet.finish();
  fleet.expect_others_end(0);
  EXPECT_EQ(outcome_of(summary).sha,
            outcome_of(run_to_end({kProgram, "simulate"}, kRun, folder / "simulated")).sha);
}

// One site's learning rate is its own affair only in that it fails alone: all three have the same
// configuration, and the features of one are too large to be trained on.
TEST(Faults, ASiteThatDivergesFailsAlone) {
  const TemporaryFolder folder;
  const auto write = [&](const std::string& name, double scale) {
    std::ofstream file(folder / name);
    file << "a,b,label\n";
    for (int i = 0; i < 90; ++i) {
      const double a = (i % 10) / 10.0, b = (i % 7) / 7.0;
      file << a * scale << ',' << b * scale << ',' << (a > b ? 1 : 0) << '\n';
    }
  };
  write("well.csv", 1);
  write("wild.csv", 1e30);
  const Words keys{"--data.clients",   "3",   "--cohort.fraction", "1",  "--model.name", "mlp",
                   "--data.dataset",   "csv", "--run.rounds",      "20", "--client.lr",  "0.1",
                   "--data.partition", "iid"};
  const std::string address = "tcp://127.0.0.1:" + std::to_string(free_port());
  const auto at = [&](const std::string& file) { return Words{"--data.path", (folder / file).string()}; };
  Process server(Words{kProgram, "server"} + keys + at("well.csv") +
                     Words{"--server.listen", address, "--run.out", (folder / "run").string()},
                 folder / "server.log");
  std::vector<std::unique_ptr<Process>> clients;
  for (const std::string id : {"0", "1", "2"}) {
    clients.push_back(std::make_unique<Process>(Words{kProgram, "client"} + keys +
                                                    at(id == "1" ? "wild.csv" : "well.csv") +
                                                    Words{"--server.connect", address, "--client.id", id},
                                                folder / ("client" + id)));
  }
  const nlohmann::json summary = finish(server, folder / "run");
  EXPECT_EQ(summary.at("rounds"), 20);
  EXPECT_GT(summary.at("final_test_accuracy").get<double>(), 0.8);
  EXPECT_THAT(server.output(), HasSubstr("client 1 leaves: "));
  EXPECT_EQ(clients[0]->wait(kLimit), 0);
  EXPECT_EQ(clients[1]->wait(kLimit), 3);
  EXPECT_THAT(clients[1]->output(), HasSubstr("client 1, round 1: training diverged"));
  EXPECT_EQ(clients[2]->wait(kLimit), 0);
}

TEST(Faults, ARunThatDivergesEndsWithItsReason) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients", "2",   "--cohort.fraction", "1",   "--model.name", "mlp",
                   "--run.rounds",   "100", "--client.lr",       "1e20"};
  for (const Words& command : {Words{kProgram, "simulate"}, mpirun(2)}) {
    Process run(command + keys + Words{"--run.out", (folder / command.back()).string()}, folder / "log");
    EXPECT_EQ(run.wait(kLimit), 3);
    EXPECT_THAT(run.output(), HasSubstr("0 of 2 clients are left"));
    EXPECT_THAT(run.output(), HasSubstr("training diverged"));
  }
  Fleet fleet(keys, folder, {2, {}, {}});
  EXPECT_EQ(fleet.root().wait(kLimit), 3);
  EXPECT_THAT(fleet.root().output(), HasSubstr("0 of 2 clients are left"));
  fleet.expect_others_end(3);
}

TEST(Faults, TheServerSaysWhomItWaitsForAndBeginsWithFewer) {
  const TemporaryFolder folder;
  const Words keys = kRun + Words{"--server.start_clients", "2"};
  Fleet fleet(keys, folder, {2, {}, {}});
  fleet.finish();
  fleet.expect_others_end(0);
  EXPECT_THAT(fleet.root().output(), HasSubstr("1 of 3 clients are connected; waiting for 1 more"));
  EXPECT_THAT(fleet.client(0).output(), HasSubstr("taking part as client 0"));
}

}  // namespace
}  // namespace gossamer::testing
