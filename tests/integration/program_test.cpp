// The program as its users meet it: mistakes, signals, lost peers, and runs that go on after a crash.
#include <gmock/gmock.h>

#include <csignal>
#include <cstdio>
#include <fstream>
#include <memory>
#include <sstream>

#include "core/metrics/metrics.h"
#include "integration/fleet.h"
#include "integration/said.h"
#include "support/tcp_counters.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;

TEST(Program, AccountAnswersOnItsLastLine) {
  const Words run{"account", "--sampling_rate", "0.04", "--delta", "1e-5"};
  const auto last_line = [](const Said& said) {
    EXPECT_EQ(said.code, 0) << said.text;
    const std::size_t end = said.text.rfind('\n'), begin = said.text.rfind('\n', end - 1) + 1;
    return said.text.substr(begin, end - begin);
  };
  const Words noisy = run + Words{"--noise_multiplier", "1.5"}, whole = noisy + Words{"--steps", "2250"};
  EXPECT_EQ(last_line(say(whole)), "7.32911117");
  EXPECT_EQ(last_line(say(whole + Words{"--conversion", "classic"})), "8.07384828");
  EXPECT_NEAR(std::stod(last_line(say(whole + Words{"--accountant", "pld"}))), 6.7688, 1e-3);
  EXPECT_EQ(last_line(say(noisy + Words{"--target_epsilon", "7.3292"})), "2250");
  const Words target{"--steps", "2000", "--target_epsilon", "8"};
  EXPECT_NEAR(std::stod(last_line(say(run + target))), 1.3562, 2e-4);

  const Words discrete = Words{"account", "--mechanism", "discrete_gaussian", "--clip_norm", "1000"} +
                         Words{"--dimension", "65536", "--sigma", "700", "--honest_clients", "40"} +
                         Words{"--sampling_rate", "1", "--steps", "20", "--delta", "1e-5"};
  EXPECT_NEAR(std::stod(last_line(say(discrete))), 4.848422, 1e-6);

  expect_refusal(say(run + Words{"--steps", "10"}), 2, "--noise_multiplier S is missing");
  expect_refusal(say(noisy), 2, "--steps T is missing");
  expect_refusal(say(whole + Words{"--target_epsilon", "1"}), 2, "give one of the two");
  expect_refusal(say(run + Words{"--steps", "10", "--target_epsilon", "0"}), 2,
                 "--target_epsilon = 0: expected a number above 0");
  expect_refusal(say(noisy + Words{"--steps", "1.5"}), 2, "--steps = 1.5: expected a whole number");
  expect_refusal(say(run + Words{"--steps", "10", "--noise_multiplier", "0"}), 2, "--noise_multiplier = 0");
  expect_refusal(say({"account", "--sampling_rate", "1.1", "--delta", "1e-5"}), 2, "at most 1");
  expect_refusal(say({"account", "--sampling_rate", "1", "--delta", "1"}), 2,
                 "--delta = 1: expected a number between");
  expect_refusal(say({"account", "--delta", "1e-5"}), 2, "--sampling_rate Q is missing");
  expect_refusal(say(whole + Words{"--accountant", "gdp"}), 2, "expected rdp or pld");
  expect_refusal(say(whole + Words{"--accountant", "pld", "--conversion", "classic"}), 2, "only used with");
}

TEST(Program, MistakesAreOneLineAndTheirExitCode) {
  const TemporaryFolder folder;
  expect_refusal(say({"simulat"}), 2, "simulate");
  expect_refusal(say({"simulate", "--client.bach_size", "5"}), 2, "client.batch_size");
  expect_refusal(say({"simulate", "--client.lr", "-1"}), 2, "client.lr = -1: expected a number above 0");
  expect_refusal(say({"simulate", "--algorithm.name", "fedagv"}), 2, "fedavg");
  expect_refusal(say({"simulate", "--algorithm.fedprox.mu", "1"}), 2,
                 "only used with algorithm.name = fedprox");
  expect_refusal(say({"simulate", (folder / "missing.ini").string()}), 2, "missing.ini");
  expect_refusal(say({"simulate", "--data.dataset", "mnist", "--data.path", (folder / "none").string()}), 4,
                 "none");
  expect_refusal(say({"evaluate", "--model", (folder / "none.pt").string()}), 4, "none.pt");
  expect_refusal(say({"server", "--server.listen", "tcp://0.0.0.0:5555"}), 2, "security.insecure");
  std::ofstream(folder / "rubbish.pt") << "rubbish";
  expect_refusal(say({"evaluate", "--model", (folder / "rubbish.pt").string()}), 4, "rubbish.pt");
}

TEST(Program, MistakesUnderMpirunAreSaidOnce) {
  const TemporaryFolder folder;
  Process job(mpirun(3, kProgram) + Words{"--cohort.size", "1000"}, folder / "log");
  const auto code = job.wait(kLimit);
  EXPECT_EQ(code, 2) << job.output();
  const std::string said = job.output();
  const std::string line = "gossamer: cohort.size = 1000: expected at most data.clients = 100\n";
  const auto first = said.find(line);
  ASSERT_NE(first, std::string::npos) << said;
  EXPECT_EQ(said.find("cohort.size", first + line.size()), std::string::npos) << said;
}

TEST(Program, NothingOfAnEarlierRunIsOverwritten) {
  const TemporaryFolder folder;
  const Words quick{"--data.clients", "2", "--run.rounds", "1", "--model.name", "logistic", "-q"};
  run_to_end({kProgram, "simulate"}, quick, folder / "run");
  expect_refusal(say(Words{"simulate"} + quick + Words{"--run.out", (folder / "run").string()}), 2,
                 "run.overwrite");
  run_to_end({kProgram, "simulate", "--run.overwrite"}, quick, folder / "run");
}

TEST(Program, AFileSizeLimitEndsARunLikeAFullDisk) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients", "2", "--cohort.size", "1", "--run.rounds", "100000", "-q"};
  struct Case {
    std::string limit, file;
    Words keys;
  };
  const std::vector<Case> cases{
      {"400000", "checkpoint", {"--model.name", "mlp", "--server.checkpoint_every", "1"}},
      {"100000", "metrics.jsonl", {"--model.name", "logistic", "--server.checkpoint_every", "0"}},
      {"900000",
       "client_states.tmp",
       {"--model.name", "mlp", "--server.checkpoint_every", "0", "--compression.up", "one_bit",
        "--run.client_state_mb", "0.5"}}};
  for (const Case& one : cases) {
    const auto out = folder / one.file;
    Process run(Words{"prlimit", "--fsize=" + one.limit, kProgram, "simulate"} + keys + one.keys +
                    Words{"--run.out", out.string()},
                folder / "log");
    const auto code = run.wait(kLimit);
    expect_refusal({code.value_or(-1), run.output()}, 3, "cannot write");
    EXPECT_THAT(run.output(), HasSubstr(one.file));
    EXPECT_THAT(run.output(), HasSubstr("File too large"));
  }
}

TEST(Program, EvaluateFindsWhatTheRunFound) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients", "4", "--run.rounds", "2", "--model.name", "mlp", "-q"};
  const auto summary = run_to_end({kProgram, "simulate"}, keys, folder / "run");
  const Said said = say(Words{"evaluate", "--model", (folder / "run").string() + "/model.pt"} + keys);
  EXPECT_EQ(said.code, 0) << said.text;
  char expected[32];
  std::snprintf(expected, sizeof expected, "test_accuracy %.4f",
                summary.at("final_test_accuracy").get<double>());
  EXPECT_THAT(said.text, HasSubstr(expected));
  EXPECT_EQ(std::ranges::count(said.text, '\n'), 9)
      << "and AUC, average precision, balanced accuracy, F1, IoU, top 5";
  const Said classes =
      say(Words{"evaluate", "--by_class", "--model", (folder / "run").string() + "/best_model.pt"} + keys);
  std::snprintf(expected, sizeof expected, "test_accuracy %.4f",
                summary.at("best_test_accuracy").get<double>());
  EXPECT_THAT(classes.text, HasSubstr(expected));
  EXPECT_THAT(classes.text, HasSubstr("class  examples  recall  precision\n"));
}

TEST(Program, PredictsTheClassesOfNewRows) {
  const TemporaryFolder folder;
  std::ofstream rows(folder / "flowers.csv");
  rows << "length,width,kind\n";
  for (int i = 0; i < 40; ++i) rows << (i % 2 == 1 ? "1,0,rose\n" : "0,1,tulip\n");
  rows.close();
  std::ofstream(folder / "new.csv") << "width,length\n0,1\n1,0\n";
  const Words keys{"--data.dataset",
                   "csv",
                   "--data.path",
                   (folder / "flowers.csv").string(),
                   "--data.clients",
                   "2",
                   "--model.name",
                   "logistic",
                   "--run.rounds",
                   "20",
                   "--client.lr",
                   "1",
                   "--data.classes",
                   "tulip,rose",
                   "-q"};
  run_to_end({kProgram, "simulate"}, keys, folder / "run");
  const Said said = say({"predict", (folder / "run/config.ini").string(), "--model",
                         (folder / "run/model.pt").string(), "--input", (folder / "new.csv").string(), "-q"});
  EXPECT_EQ(said.code, 0) << said.text;
  EXPECT_THAT(said.text, ::testing::MatchesRegex("class,probability\nrose,0.9[0-9]*\ntulip,0.9[0-9]*\n"));
}

TEST(Program, LearnsNumbers) {
  const TemporaryFolder folder;
  std::ofstream rows(folder / "prices.csv");
  rows << "size,age,price\n";
  for (int i = 0; i < 200; ++i) {
    const double size = (i * 7 % 20) / 10.0, age = (i * 3 % 10) / 10.0;
    rows << size << ',' << age << ',' << 2 * size - age + 0.5 << '\n';
  }
  rows.close();
  std::ofstream(folder / "new.csv") << "size,age\n1,0.5\n";
  const Words keys{"--data.dataset",
                   "csv",
                   "--data.path",
                   (folder / "prices.csv").string(),
                   "--data.clients",
                   "4",
                   "--model.name",
                   "logistic",
                   "--data.target",
                   "number",
                   "--run.rounds",
                   "60",
                   "--client.lr",
                   "0.1",
                   "--cohort.fraction",
                   "1",
                   "-q"};
  const auto summary = run_to_end({kProgram, "simulate"}, keys, folder / "run");
  EXPECT_GT(summary.at("final_test_accuracy").get<double>(), 0.999) << "R^2 of a linear function";
  EXPECT_LE(summary.at("final_test_accuracy").get<double>(), 1);
  const Said said = say({"predict", (folder / "run/config.ini").string(), "--model",
                         (folder / "run/model.pt").string(), "--input", (folder / "new.csv").string(), "-q"});
  ASSERT_TRUE(said.text.starts_with("number\n")) << said.text;
  EXPECT_NEAR(std::stod(said.text.substr(7)), 2, 0.05);
  EXPECT_EQ(say(Words{"simulate"} + keys + Words{"--model.loss", "mse"}).code, 2);
}

TEST(Program, RepeatsARunWithOtherSeeds) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients", "2", "--run.rounds", "2", "--model.name", "logistic", "-q"};
  const Said said = say(Words{"simulate"} + keys +
                        Words{"--run.seed", "4", "--run.seeds", "2", "--run.out", (folder / "run").string()});
  EXPECT_EQ(said.code, 0) << said.text;
  const auto sha = [&](const std::string& name) {
    return nlohmann::json::parse(read_file(folder / name / "summary.json")).at("model_sha256");
  };
  const auto alone = run_to_end({kProgram, "simulate"}, keys + Words{"--run.seed", "5"}, folder / "alone");
  EXPECT_EQ(sha("run-seed5"), alone.at("model_sha256"));
  EXPECT_NE(sha("run-seed4"), sha("run-seed5"));
}

TEST(Program, StopsWhereNothingGetsBetter) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients", "2",  "--run.rounds",   "50", "--model.name", "logistic", "--client.lr",
                   "1e-12",          "-q", "--run.patience", "3"};
  for (const char* topology : {"parameter_server", "ring"}) {
    const auto summary =
        run_to_end({kProgram, "simulate"}, keys + Words{"--topology.name", topology}, folder / topology);
    EXPECT_EQ(summary.at("stopped_by"), "patience");
    EXPECT_EQ(summary.at("rounds"), 4);
  }
}

TEST(Program, ARunStartsFromTheModelOfAnother) {
  const TemporaryFolder folder;
  const Words keys{"--data.clients", "4", "--model.name", "logistic", "-q"};
  const auto first = run_to_end({kProgram, "simulate"}, keys + Words{"--run.rounds", "5"}, folder / "first");
  const std::string model = (folder / "first").string() + "/model.pt";
  const Words still = keys + Words{"--run.rounds", "1", "--client.lr", "1e-12", "--model.initial"};
  const auto second = run_to_end({kProgram, "simulate"}, still + Words{model}, folder / "second");
  EXPECT_EQ(second.at("final_test_accuracy"), first.at("final_test_accuracy"));
  expect_refusal(say(Words{"simulate"} + still + Words{(folder / "absent.pt").string()}), 4, "absent.pt");
}

TEST(Program, ADryRunPrintsThePlanAndWritesNothing) {
  const TemporaryFolder folder;
  const Said said = say({"simulate", "--dry-run", "--run.out", (folder / "run").string()});
  EXPECT_EQ(said.code, 0);
  EXPECT_THAT(said.text, HasSubstr("bytes_down"));
  EXPECT_FALSE(std::filesystem::exists(folder / "run"));
}

TEST(Program, AnAggregatorThatIsSetForFewerBadClientsSaysSo) {
  const Words keys{"simulate",      "--dry-run", "--data.clients",   "20", "--cohort.fraction",  "1",
                   "--attack.name", "sign_flip", "--attack.clients", "6",  "--server.aggregator"};
  const char* const warning = "too low for the 6 bad updates that a round has";
  for (const Words& few :
       {Words{"multi_krum"}, Words{"trimmed_mean"}, Words{"median", "--server.neighbour_mixing", "5"}})
    EXPECT_THAT(say(keys + few).text, HasSubstr(warning)) << few[0];
  EXPECT_THAT(say({"simulate", "--dry-run", "--cohort.size", "1", "--server.aggregator", "median"}).text,
              HasSubstr("withstands no bad client in rounds of 1 update;"));
  for (const Words& enough : {Words{"multi_krum", "--server.multi_krum.bad_clients", "6"},
                              Words{"trimmed_mean", "--server.trimmed_mean.share", "0.3"}, Words{"mean"}})
    EXPECT_THAT(say(keys + enough).text, ::testing::Not(HasSubstr(warning))) << enough[0];
}

TEST(Program, AnIgnoredNumberOfEpochsIsWarnedOf) {
  const Words epochs{"simulate", "--dry-run", "--client.local_epochs", "5"};
  const char* const warning = "client.local_epochs = 5: not used, since client.local_steps = 10";
  EXPECT_THAT(say(epochs + Words{"--algorithm.name", "local_sgd"}).text, HasSubstr(warning));
  EXPECT_THAT(say(epochs).text, ::testing::Not(HasSubstr("not used")));
}

TEST(Program, ATargetThatNobodyMeasuresIsWarnedOf) {
  const Words target{"simulate", "--dry-run", "--run.target_accuracy", "0.9"};
  EXPECT_THAT(say(target + Words{"--server.evaluate", "never"}).text,
              HasSubstr("run.target_accuracy = 0.9: not used, since it is not computed"));
  EXPECT_THAT(say(target).text, ::testing::Not(HasSubstr("not used")));
}

TEST(Program, ADryRunCountsWhatClientsKeep) {
  // 199,210 floats a model; those of its matrices, 784 x 200 + 200 x 200 + 200 x 10, can be left out.
  const Words keys{"simulate",       "--dry-run", "--model.name",  "mlp",
                   "--data.clients", "10000",     "--cohort.size", "10"};
  const auto expect_lines = [&](const Words& more, const std::string& memory, const std::string& states) {
    const Said said = say(keys + more);
    EXPECT_THAT(said.text, HasSubstr("# memory: about " + memory + " MB of models and updates at most\n"));
    EXPECT_THAT(said.text, HasSubstr(states));
  };
  expect_lines({}, "11", "MB of models and updates at most\n");
  const Words one_bit{"--compression.up", "one_bit"};
  expect_lines(one_bit + Words{"--run.client_state_mb", "500"}, "511",
               "# clients' states: up to 7952 MB, of which up to 7452 MB in a file");
  expect_lines(one_bit + Words{"--run.client_state_mb", "0"}, "7963", "at most\n");
}

const Words kLongRun{"--data.clients",
                     "4",
                     "--cohort.fraction",
                     "1",
                     "--model.name",
                     "mlp",
                     "--run.rounds",
                     "40",
                     "--server.checkpoint_every",
                     "3",
                     "--server.optimizer",
                     "adam",
                     "--server.lr",
                     "0.01",
                     "--client.local_epochs",
                     "2",
                     "-q"};

const Words kEamsgdRun{"--data.clients",
                       "4",
                       "--model.name",
                       "mlp",
                       "--run.rounds",
                       "40",
                       "--server.checkpoint_every",
                       "3",
                       "--algorithm.name",
                       "eamsgd",
                       "--client.local_steps",
                       "10",
                       "--client.lr",
                       "0.005",
                       "-q"};

TEST(Resume, AfterSigkillTheModelIsThatOfAnUninterruptedRun) {
  const TemporaryFolder folder;
  const Words one_residual{"--compression.up", "top_k", "--run.client_state_mb", "1"};
  for (const char* algorithm : {"fedavg", "eamsgd", "top_k"}) {
    const Words keys = std::string(algorithm) == "eamsgd"  ? kEamsgdRun
                       : std::string(algorithm) == "top_k" ? kLongRun + one_residual
                                                           : kLongRun;
    const std::string name = algorithm;
    const auto straight = run_to_end({kProgram, "simulate"}, keys, folder / (name + "-straight"));
    const auto out = folder / (name + "-killed");
    // Killed at three different moments, the first before any checkpoint.
    for (const int rounds : {2, 11, 25}) {
      Process run(Words{kProgram, "simulate"} + keys + Words{"--run.out", out.string(), "--run.resume"},
                  folder / "log");
      if (wait_for_rounds(run, out, rounds)) run.signal(SIGKILL);
      EXPECT_EQ(run.wait(kLimit), 128 + SIGKILL) << run.output();
    }
    const auto resumed = run_to_end({kProgram, "simulate", "--run.resume"}, keys, out);
    EXPECT_EQ(resumed.at("model_sha256"), straight.at("model_sha256")) << algorithm;
    EXPECT_EQ(resumed.at("bytes_up"), straight.at("bytes_up")) << algorithm;
    EXPECT_EQ(std::ranges::count(read_file(out / "metrics.jsonl"), '\n'), 40) << algorithm;
  }
}

TEST(Resume, AnMpiJobGoesOnFromItsCheckpoint) {
  const TemporaryFolder folder;
  const auto straight = run_to_end({kProgram, "simulate"}, kLongRun, folder / "straight");
  const auto out = folder / "killed";
  {
    Process job(mpirun(3, kProgram) + kLongRun + Words{"--run.out", out.string()}, folder / "log");
    ASSERT_TRUE(wait_for_rounds(job, out, 8)) << job.output();
    job.signal(SIGTERM);
    EXPECT_TRUE(job.wait(kLimit).has_value());
  }
  const auto resumed = run_to_end(mpirun(3) + Words{"--run.resume"}, kLongRun, out);
  EXPECT_EQ(resumed.at("model_sha256"), straight.at("model_sha256"));
}

TEST(Signals, SigintEndsARunCleanlyWithItsResults) {
  const TemporaryFolder folder;
  const auto out = folder / "run";
  Process run(
      Words{kProgram, "simulate"} + kLongRun + Words{"--run.out", out.string(), "--run.rounds", "100000"},
      folder / "log");
  ASSERT_TRUE(wait_for_rounds(run, out, 2)) << run.output();
  run.signal(SIGINT);
  const auto summary = finish(run, out);
  EXPECT_EQ(summary.at("stopped_by"), "signal");
  EXPECT_TRUE(std::filesystem::exists(out / "model.pt"));
  EXPECT_FALSE(std::filesystem::is_empty(out / "checkpoint"));
}

// mpirun passes a signal on to its ranks and kills what is left of them a while later.
class SignalledJob : public ::testing::TestWithParam<const char*> {};

TEST_P(SignalledJob, EndsCleanlyWithItsResults) {
  const TemporaryFolder folder;
  const auto out = folder / "run";
  Process job(mpirun(3, kProgram) + kLongRun + Words{"--run.out", out.string(), "--run.rounds", "100000"},
              folder / "log", {{"OMPI_MCA_odls_base_sigkill_timeout", "10"}});
  ASSERT_TRUE(wait_for_rounds(job, out, 2)) << job.output();
  if (std::string(GetParam()) == "Mpirun") {
    job.signal(SIGTERM);
    EXPECT_TRUE(job.wait(kLimit).has_value()) << job.output();
  } else {
    const JobRank first(job, 0);
    ASSERT_TRUE(first.found());
    first.signal(SIGTERM);
    EXPECT_EQ(job.wait(kLimit), 0) << job.output();
  }
  const std::string summary = read_file(out / "summary.json");
  ASSERT_FALSE(summary.empty()) << job.output();
  EXPECT_EQ(nlohmann::json::parse(summary).at("stopped_by"), "signal");
  EXPECT_TRUE(std::filesystem::exists(out / "model.pt"));
  EXPECT_FALSE(std::filesystem::is_empty(out / "checkpoint"));
}

INSTANTIATE_TEST_SUITE_P(Signals, SignalledJob, ::testing::Values("Mpirun", "RankZero"),
                         [](const auto& one) { return one.param; });

class OverZmq : public ::testing::Test {
 protected:
  std::unique_ptr<Process> server(const Words& keys, const std::string& name = "server") {
    return std::make_unique<Process>(
        Words{kProgram, "server"} + keys +
            Words{"--server.listen", address_, "--run.out", (folder_ / "run").string()},
        folder_ / (name + ".log"));
  }
  std::unique_ptr<Process> client(const Words& keys, int id) {
    return std::make_unique<Process>(
        Words{kProgram, "client"} + keys +
            Words{"--server.connect", address_, "--client.id", std::to_string(id)},
        folder_ / ("client" + std::to_string(id) + ".log"));
  }
  std::vector<std::unique_ptr<Process>> clients(const Words& keys, int count) {
    std::vector<std::unique_ptr<Process>> fleet;
    for (int id = 0; id < count; ++id) fleet.push_back(client(keys, id));
    return fleet;
  }

  TemporaryFolder folder_;
  int port_ = free_port();
  std::string address_ = "tcp://127.0.0.1:" + std::to_string(port_);
};

// A cohort of two and one backup: the rounds end without the one that hangs.
TEST_F(OverZmq, ABackupWorkerStandsInForAClientThatHangs) {
  const Words keys = kLongRun + Words{"--data.clients",        "3", "--cohort.fraction",         "0.67",
                                      "--sync.backup_workers", "1", "--server.client_timeout_s", "600"};
  const auto serving = server(keys);
  auto fleet = clients(keys, 3);
  ASSERT_TRUE(wait_for_rounds(*serving, folder_ / "run", 3)) << serving->output();
  fleet[2]->signal(SIGSTOP);
  const auto summary = finish(*serving, folder_ / "run");
  EXPECT_EQ(summary.at("rounds"), 40);
  for (const RoundMetrics& round : read_metrics(folder_ / "run" / "metrics.jsonl")) {
    EXPECT_EQ(round.clients, 2);
    EXPECT_EQ(round.dropped, 1);
    EXPECT_EQ(round.rejected, 0) << "late work is dropped, not refused";
  }
  for (const int id : {0, 1}) EXPECT_EQ(fleet[static_cast<std::size_t>(id)]->wait(kLimit), 0);
}

// How many updates each client's sender took in, as a verbose run says at its end.
std::map<int, int> updates_of(const std::string& said) {
  std::map<int, int> updates;
  std::istringstream lines(said);
  for (std::string line; std::getline(lines, line);) {
    int client = 0, count = 0;
    const auto at = line.rfind("client ");  // behind what a terminal was shown
    if (at != std::string::npos &&
        std::sscanf(line.c_str() + at, "client %d: %d updates", &client, &count) == 2)
      updates[client] = count;
  }
  return updates;
}

const Words kAsynchronousElastic{"--data.clients",
                                 "4",
                                 "--algorithm.name",
                                 "easgd",
                                 "--sync.mode",
                                 "async",
                                 "--client.local_steps",
                                 "20",
                                 "--model.name",
                                 "mlp",
                                 "--run.rounds",
                                 "400",
                                 "--run.eval_every",
                                 "400",
                                 "-v"};

void expect_everybody_took_part(const std::string& said) {
  int total = 0;
  const std::map<int, int> updates = updates_of(said);
  for (const auto& [client, count] : updates) total += count;
  for (int client = 0; client < 4; ++client) EXPECT_TRUE(updates.contains(client)) << client << '\n' << said;
  EXPECT_GE(total, 400);
}

TEST(AsynchronousElastic, EveryClientTakesPartUnderMpi) {
  for (const char* coordinator_trains : {"true", "false"}) {
    const TemporaryFolder folder;
    Process job(
        mpirun(3) + kAsynchronousElastic +
            Words{"--run.out", (folder / "run").string(), "--train.coordinator_trains", coordinator_trains},
        folder / "log");
    EXPECT_EQ(finish(job, folder / "run").at("rounds"), 400);
    expect_everybody_took_part(job.output());
  }
}

TEST_F(OverZmq, EveryClientTakesPartInAsynchronousElasticAveraging) {
  const auto serving = server(kAsynchronousElastic);
  const auto fleet = clients(kAsynchronousElastic, 4);
  EXPECT_EQ(finish(*serving, folder_ / "run").at("rounds"), 400);
  for (const auto& client : fleet) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
  expect_everybody_took_part(serving->output());
}

// Clients that are in the middle of a round without end learn that the run is over.
TEST_F(OverZmq, TheEndReachesClientsThatTrain) {
  const Words keys{
      "--data.clients", "2", "--cohort.fraction", "1", "--model.name", "mlp", "--client.local_steps",
      "100000000",      "-q"};
  const auto serving = server(keys + Words{"-v", "-v", "-v"});
  auto fleet = clients(keys, 2);
  for (const char* line : {"client 0 has joined", "client 1 has joined"}) {
    while (serving->output().find(line) == std::string::npos)
      ASSERT_FALSE(serving->wait(std::chrono::milliseconds(2))) << serving->output();
  }
  serving->signal(SIGTERM);
  EXPECT_EQ(finish(*serving, folder_ / "run").at("stopped_by"), "signal");
  for (const auto& client : fleet) EXPECT_EQ(client->wait(kLimit), 0) << client->output();
}

TEST_F(OverZmq, TooFewClientsEndTheRunAndAreNamed) {
  const Words keys = kLongRun + Words{"--cohort.min_size", "2", "--cohort.wait_s", "0.1", "--run.rounds", "100000"};
  const Words two{"--data.clients", "2"};
  const auto serving = server(keys + two);
  auto fleet = clients(keys + two, 2);
  ASSERT_TRUE(wait_for_rounds(*serving, folder_ / "run", 2)) << serving->output();
  fleet[1]->signal(SIGKILL);
  finish(*serving, folder_ / "run", 3);
  EXPECT_THAT(serving->output(), HasSubstr("client 1"));
}

TEST_F(OverZmq, AKilledServerIsResumedAndItsClientsComeBack) {
  const auto straight = run_to_end({kProgram, "simulate"}, kLongRun, folder_ / "straight");
  auto serving = server(kLongRun);
  const auto fleet = clients(kLongRun, 4);
  ASSERT_TRUE(wait_for_rounds(*serving, folder_ / "run", 8)) << serving->output();
  serving->signal(SIGKILL);
  EXPECT_EQ(serving->wait(kLimit), 128 + SIGKILL);
  serving = server(kLongRun + Words{"--run.resume"}, "server2");
  const auto summary = finish(*serving, folder_ / "run");
  EXPECT_EQ(summary.at("model_sha256"), straight.at("model_sha256"));
  for (const auto& one : fleet) EXPECT_EQ(one->wait(kLimit), 0) << one->output();
}

TEST_F(OverZmq, AnotherConfigurationIsRefused) {
  const auto serving = server(kLongRun);
  const auto stranger = client(kLongRun + Words{"--client.lr", "0.2"}, 0);
  EXPECT_EQ(stranger->wait(kLimit), 2);
  EXPECT_THAT(stranger->output(), HasSubstr("client.lr = 0.2 here, "));
}

TEST_F(OverZmq, TheServerGivesIdsToThoseWhoHaveNone) {
  const Words keys{"--data.clients", "3", "--cohort.fraction", "1", "--run.rounds", "2", "--model.name",
                   "logistic",       "-q"};
  const auto simulated = run_to_end({kProgram, "simulate"}, keys, folder_ / "simulated");
  const auto serving = server(keys);
  std::vector<std::unique_ptr<Process>> fleet;
  for (int i = 0; i < 3; ++i) {
    fleet.push_back(
        std::make_unique<Process>(Words{kProgram, "client"} + keys + Words{"--server.connect", address_},
                                  folder_ / ("anybody" + std::to_string(i) + ".log")));
  }
  EXPECT_EQ(finish(*serving, folder_ / "run").at("model_sha256"), simulated.at("model_sha256"));
}

// What we say we sent is what the kernel carried.
TEST_F(OverZmq, BytesAreTheKernelsBytesWithinOnePercent) {
  const auto serving = server(kLongRun);
  const auto fleet = clients(kLongRun, 4);
  TcpCounters largest;
  while (!serving->wait(std::chrono::milliseconds(1))) {
    const TcpCounters now = read_tcp_counters(static_cast<std::uint16_t>(port_));
    if (now.bytes_sent + now.bytes_received > largest.bytes_sent + largest.bytes_received) largest = now;
  }
  const auto summary = finish(*serving, folder_ / "run");
  const double ours = summary.at("bytes_up").get<double>() + summary.at("bytes_down").get<double>();
  const double control = summary.at("bytes_control").get<double>();
  const auto kernel = static_cast<double>(largest.bytes_sent + largest.bytes_received);
  EXPECT_NEAR(kernel, ours + control, 0.01 * ours);
}

}  // namespace
}  // namespace gossamer::testing
