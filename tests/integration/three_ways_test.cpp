// One configuration and one seed in one process, under mpirun and over ZeroMQ: the same model, bit for bit,
// and the same bytes.
#include <cstdio>
#include <fstream>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

const Words kFederation =
    kFewTestDigits +
    Words{"--data.clients", "4", "--cohort.fraction", "1", "--model.name", "mlp", "--run.rounds", "4",
          "--client.local_epochs", "2", "--run.seed", "5", "--server.optimizer", "momentum",
          "--compression.up", "none", "-q"};

Outcome over_zmq(const Words& keys, const TemporaryFolder& folder) {
  Fleet fleet(keys, folder);
  const Outcome outcome = outcome_of(fleet.finish());
  fleet.expect_others_end(0);
  return outcome;
}

TEST(ThreeWays, OneThreadAndTwo) {
  const TemporaryFolder folder;
  const Outcome one =
      outcome_of(run_to_end({kProgram, "simulate", "--run.threads", "1"}, kFederation, folder / "one"));
  const Outcome two =
      outcome_of(run_to_end({kProgram, "simulate", "--run.threads", "2"}, kFederation, folder / "two"));
  EXPECT_EQ(one, two);
}

TEST(ThreeWays, SimulationAndMpi) {
  const TemporaryFolder folder;
  const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, kFederation, folder / "simulate"));
  for (const int ranks : {1, 3, 4, 6}) {  // with six, two train nothing
    const std::string name = "mpi" + std::to_string(ranks);
    EXPECT_EQ(outcome_of(run_to_end(mpirun(ranks), kFederation, folder / name)), simulated) << name;
  }
  const Outcome apart = outcome_of(
      run_to_end(mpirun(3), kFederation + Words{"--train.coordinator_trains", "false"}, folder / "apart"));
  EXPECT_EQ(apart, simulated);
}

TEST(ThreeWays, SimulationAndZmq) {
  const TemporaryFolder folder;
  const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, kFederation, folder / "simulate"));
  EXPECT_EQ(over_zmq(kFederation, folder), simulated);
}

// Control variates travel beside the model, and each client evaluates it.
TEST(ThreeWays, ScaffoldEvaluatedByItsClients) {
  const Words keys{"--data.clients",
                   "3",
                   "--cohort.fraction",
                   "1",
                   "--model.name",
                   "logistic",
                   "--algorithm.name",
                   "scaffold",
                   "--data.partition",
                   "shards",
                   "--run.rounds",
                   "4",
                   "--run.eval_every",
                   "2",
                   "--server.evaluate",
                   "clients",
                   "-q"};
  const TemporaryFolder folder;
  const auto simulated = run_to_end({kProgram, "simulate"}, keys, folder / "simulate");
  EXPECT_EQ(simulated.at("client_accuracy").size(), 3U);
  const auto expect = [&](const nlohmann::json& summary) {
    EXPECT_EQ(outcome_of(summary), outcome_of(simulated));
    EXPECT_EQ(summary.at("client_accuracy"), simulated.at("client_accuracy"));
    EXPECT_EQ(summary.at("final_test_accuracy"), simulated.at("final_test_accuracy"));
  };
  expect(run_to_end(mpirun(2), keys, folder / "mpi"));
  Fleet fleet(keys, folder, {3, {}, {}});
  expect(fleet.finish());
  fleet.expect_others_end(0);
}

// Before the first round the clients agree on the scale of their features.
TEST(ThreeWays, ScaledBySumsOfAllClients) {
  const TemporaryFolder folder;
  const std::string file = (folder / "rows.csv").string();
  std::ofstream rows(file);
  rows << "a,b,label\n";
  for (int i = 0; i < 200; ++i)
    rows << 1000 + i % 17 << ',' << (i * 7 % 5) * 0.001 << ',' << (i % 17 > 8 ? 1 : 0) << '\n';
  rows.close();
  const Words common{"--data.dataset",
                     "csv",
                     "--data.path",
                     file,
                     "--data.clients",
                     "4",
                     "--data.partition",
                     "shards",
                     "--cohort.fraction",
                     "0.5",
                     "--run.rounds",
                     "4",
                     "--model.name",
                     "logistic",
                     "-q"};
  const Words keys = common + Words{"--data.standardize", "shared"};
  const auto simulated = run_to_end({kProgram, "simulate"}, keys, folder / "simulate");
  EXPECT_EQ(outcome_of(run_to_end(mpirun(3), keys, folder / "mpi")), outcome_of(simulated));
  EXPECT_EQ(over_zmq(keys, folder), outcome_of(simulated));
  // All clients together have the mean and deviation of the training examples, so little but rounding
  // differs.
  const auto alone =
      run_to_end({kProgram, "simulate"}, common + Words{"--data.standardize", "true"}, folder / "alone");
  EXPECT_NEAR(simulated.at("final_test_accuracy").get<double>(),
              alone.at("final_test_accuracy").get<double>(), 0.051);
  EXPECT_GT(simulated.at("final_test_accuracy").get<double>(), 0.8);
  // The run has the scale, so its model is used with it, also after it was resumed.
  Process resumed(
      Words{kProgram, "simulate"} + keys + Words{"--run.out", (folder / "simulate").string(), "--run.resume"},
      folder / "resumed.log");
  EXPECT_EQ(resumed.wait(kLimit), 0) << resumed.output();
  Process evaluation({kProgram, "evaluate", (folder / "simulate" / "config.ini").string(), "--model",
                      (folder / "simulate" / "model.pt").string()},
                     folder / "evaluate.log");
  EXPECT_EQ(evaluation.wait(kLimit), 0) << evaluation.output();
  char accuracy[40];
  std::snprintf(accuracy, sizeof accuracy, "test_accuracy %.4f",
                simulated.at("final_test_accuracy").get<double>());
  EXPECT_NE(evaluation.output().find(accuracy), std::string::npos) << evaluation.output() << accuracy;
}

// What comes later is the same, and each round takes at least so many ways from one process to another.
TEST(ThreeWays, AnEmulatedLatencyTakesTimeAndChangesNothing) {
  constexpr double kLatency = 0.04;
  const Words short_ones{
      "--data.clients", "3", "--run.rounds", "5", "--run.eval_every", "5", "--run.seed", "5", "-q"};
  const Words distance{"--network.emulated_latency_ms", "40"};
  struct Case {
    std::string name;
    Words keys;
    double ways;  // a round
  };
  const std::vector<Case> cases{{"server", {"--cohort.fraction", "1", "--model.name", "mlp"}, 2},
                                {"ring", {"--topology.name", "ring", "--model.name", "mlp"}, 1},
                                {"gossip", {"--topology.name", "gossip", "--model.name", "logistic"}, 1}};
  for (const auto& [name, keys, ways] : cases) {
    const TemporaryFolder folder;
    const Words all = short_ones + kFewTestDigits + keys;
    const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, all, folder / "simulate"));
    const auto expect = [&](const nlohmann::json& summary) {
      EXPECT_EQ(outcome_of(summary), simulated) << name;
      EXPECT_GE(summary.at("time_s").get<double>(), 5 * ways * kLatency) << name;
    };
    expect(run_to_end(mpirun(3), all + distance, folder / "mpi"));
    Fleet fleet(all + distance, folder, {3, {}, {}});
    expect(fleet.finish());
    fleet.expect_others_end(0);
  }
}

TEST(ThreeWays, EmulatedDevicesDropOutAsSimulatedOnes) {
  const Words devices{"--devices.emulated", "--devices.speed=1e5", "--network.latency_ms=1",
                      "--network.up_mbps=1000", "--network.down_mbps=1000", "--devices.jitter=0.5",
                      "--data.clients=4", "--run.rounds=5", "--model.name=logistic", "-q"};
  const Words absent{"--cohort.fraction=1", "--devices.dropout=0.3", "--devices.availability=0.5",
                     "--devices.availability_period_s=0.02"};
  const TemporaryFolder folder;
  std::string rows = "a,b,label\n";
  for (int i = 0; i < 200; ++i)
    rows += std::to_string(i % 17) + ',' + std::to_string(i % 5) + (i % 17 > 8 ? ",1\n" : ",0\n");
  std::ofstream(folder / "rows.csv") << rows;
  const Words table{"--data.dataset=csv", "--data.path=" + (folder / "rows.csv").string()};
  struct Case {
    Words keys;
    int ranks;
    bool is_fleet_too = true;
  };
  const std::vector<Case> cases{
      {absent + kFewTestDigits + Words{"--compression.up=one_bit", "--compression.down=terngrad"}, 3},
      {absent + table + Words{"--data.standardize=shared", "--server.evaluate=clients"}, 3},
      {absent + kFewTestDigits + Words{"--topology.name=tree", "--train.aggregator_ranks"}, 4, false},
      {kFewTestDigits + Words{"--topology.name=ring", "--algorithm.name=sync_sgd"}, 4}};
  for (const auto& [keys, ranks, is_fleet_too] : cases) {
    const TemporaryFolder runs;
    const Words all = devices + keys;
    const std::string simulated = outcome_of(run_to_end({kProgram, "simulate"}, all, runs / "simulate")).sha;
    EXPECT_EQ(outcome_of(run_to_end(mpirun(ranks), all, runs / "mpi")).sha, simulated) << keys.back();
    EXPECT_TRUE(!is_fleet_too || over_zmq(all, runs).sha == simulated) << keys.back();
  }
}

// Server and clients are stopped and started again; these have what they left out in folders of their own.
TEST(ThreeWays, AFleetGoesOnWithItsResiduals) {
  const TemporaryFolder folder;
  const Words common{"--data.clients",
                     "3",
                     "--cohort.fraction",
                     "1",
                     "--model.name",
                     "mlp",
                     "--run.eval_every",
                     "50000",
                     "--client.lr",
                     "0.05",
                     "-q",
                     "--compression.up",
                     "top_k",
                     "--compression.top_k.density",
                     "0.01",
                     "--server.checkpoint_every",
                     "50",
                     "--client.state_dir",
                     (folder / "states").string()};
  std::int64_t rounds = 0;
  {
    Fleet fleet(common + Words{"--run.rounds", "50000"}, folder, {3, {}, {}});
    ASSERT_TRUE(fleet.wait_for_rounds(6)) << fleet.root().output();
    fleet.root().signal(SIGTERM);
    rounds = fleet.finish().at("rounds");
    fleet.expect_others_end(0);
  }
  const Words whole = common + Words{"--run.rounds", std::to_string(rounds + 5)};
  Fleet fleet(whole + Words{"--run.resume"}, folder, {3, {}, {}});
  const auto resumed = outcome_of(fleet.finish());
  fleet.expect_others_end(0);
  EXPECT_EQ(resumed, outcome_of(run_to_end({kProgram, "simulate"}, whole, folder / "straight")));
}

// Compressed updates, and what their senders keep of them, in all three places; and models.
TEST(ThreeWays, Compression) {
  const Words common{"--data.clients",
                     "4",
                     "--cohort.fraction",
                     "1",
                     "--model.name",
                     "mlp",
                     "--run.rounds",
                     "5",
                     "--run.eval_every",
                     "5",
                     "--client.lr",
                     "0.05",
                     "-q"};
  const std::vector<Words> ways{
      {"--compression.up", "one_bit", "--compression.down", "fp16"},
      {"--compression.up", "top_k", "--server.shards", "2"},
      {"--compression.up", "qsgd", "--compression.down", "int8"},
      {"--compression.up", "terngrad", "--compression.error_feedback", "on"},
      {"--compression.up", "one_bit", "--compression.down", "top_k"},
      {"--compression.up", "qsgd", "--compression.down", "terngrad"},
      {"--compression.up", "int8", "--topology.name", "tree", "--topology.tree.fanout", "2"},
      // Whatever rounds take, the two shortest methods are tried in these.
      {"--compression.up", "auto", "--compression.auto.rounds", "2", "--compression.down", "fp16"},
      {"--compression.down", "one_bit", "--topology.name", "tree", "--topology.tree.fanout", "2"},
      {"--compression.down", "qsgd", "--server.shards", "2"},
  };
  for (const Words& way : ways) {
    const TemporaryFolder folder;
    const Words keys = common + kFewTestDigits + way;
    const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, keys, folder / "simulate"));
    EXPECT_EQ(outcome_of(run_to_end(mpirun(3), keys, folder / "mpi")), simulated) << way[1];
    const bool has_one_server = way.back() != "2";
    if (has_one_server) {
      EXPECT_EQ(over_zmq(keys, folder), simulated) << way[1];
    }
  }
}

// Noise from a seed, in all three places: of clients, and of the server.
TEST(ThreeWays, Privacy) {
  const Words common{"--data.clients",
                     "4",
                     "--model.name",
                     "mlp",
                     "--run.rounds",
                     "3",
                     "--privacy.mechanism",
                     "gaussian",
                     "--privacy.clip_norm",
                     "1",
                     "--privacy.noise_multiplier",
                     "0.5",
                     "--privacy.insecure_seed",
                     "9",
                     "-q"};
  const std::vector<Words> ways{
      {"--privacy.placement", "client", "--cohort.fraction", "1"},
      {"--privacy.placement", "central", "--cohort.sampler", "poisson", "--cohort.fraction", "0.6"},
      {"--privacy.placement", "central", "--cohort.fraction", "1", "--compression.up", "qsgd",
       "--privacy.clipping", "adaptive", "--privacy.adaptive.bit_noise", "2"},
      {"--privacy.placement", "client", "--topology.name", "ring", "--compression.up", "one_bit"},
  };
  for (const Words& way : ways) {
    const TemporaryFolder folder;
    const Words keys = common + kFewTestDigits + way;
    const nlohmann::json simulated = run_to_end({kProgram, "simulate"}, keys, folder / "simulate");
    const nlohmann::json ranks = run_to_end(mpirun(4), keys, folder / "mpi");
    Fleet fleet(keys, folder);
    const nlohmann::json processes = fleet.finish();
    fleet.expect_others_end(0);
    for (const nlohmann::json* other : {&ranks, &processes}) {
      EXPECT_EQ(outcome_of(*other), outcome_of(simulated)) << way[1] << ' ' << way[3];
      EXPECT_EQ(other->at("epsilon"), simulated.at("epsilon")) << way[1] << ' ' << way[3];
    }
    EXPECT_GT(simulated.at("epsilon").get<double>(), 0);
  }
}

// Clients that keep a state, in all three places.
TEST(ThreeWays, ElasticAveraging) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients",
                   "4",
                   "--algorithm.name",
                   "eamsgd",
                   "--algorithm.eamsgd.momentum",
                   "0.9",
                   "--client.local_steps",
                   "7",
                   "--client.lr",
                   "0.01",
                   "--run.rounds",
                   "4",
                   "--model.name",
                   "logistic",
                   "-q"};
  const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, keys, folder / "simulate"));
  EXPECT_EQ(outcome_of(run_to_end(mpirun(3), keys, folder / "mpi")), simulated);
  EXPECT_EQ(over_zmq(keys, folder), simulated);
}

}  // namespace
}  // namespace gossamer::testing
