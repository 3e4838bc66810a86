// What one rank, or one peer, cannot go on with ends the run, or goes on without it: soon, and with the
// reason.
#include <gmock/gmock.h>

#include <fstream>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;

const Words kSmall{"--data.clients", "4", "--model.name", "logistic", "--run.rounds", "2", "-q"};

struct Shape {
  std::string name;
  Words keys;
  int ranks = 4;
};

void PrintTo(const Shape& shape, std::ostream* out) {  // NOLINT(readability-identifier-naming)
  *out << shape.name;
}

std::vector<Shape> shapes() {
  return {
      {"server", {}},
      {"shards", {"--server.shards", "2"}},
      {"tree", {"--topology.name", "tree"}},
      {"aggregators", {"--topology.name", "tree", "--topology.tree.fanout", "2", "--train.aggregator_ranks"}},
      {"ring", {"--topology.name", "ring"}},
      {"grouped_ring", {"--topology.name", "grouped_ring", "--topology.grouped_ring.groups", "2"}},
      {"all_to_all", {"--topology.name", "all_to_all"}},
      {"ring_top_k", {"--topology.name", "ring", "--compression.up", "top_k"}},
      {"mpi_allreduce", {"--topology.name", "mpi_allreduce"}},
      {"sync_sgd", {"--topology.name", "ring", "--algorithm.name", "sync_sgd"}},
      {"gossip", {"--topology.name", "gossip"}, 3}};
}

class Job : public ::testing::TestWithParam<Shape> {
 protected:
  // Ends in time, with this code and these words.
  void expect_end(const Words& command, int code, const std::string& says) {
    Process job(command, folder_ / "log");
    EXPECT_EQ(job.wait(kLimit), code) << job.output();
    EXPECT_THAT(job.output(), HasSubstr(says));
  }
  Words start(const Words& more = {}) const {
    return mpirun(GetParam().ranks) + kSmall + GetParam().keys + more;
  }

  const TemporaryFolder folder_;
};

INSTANTIATE_TEST_SUITE_P(Mpi, Job, ::testing::ValuesIn(shapes()),
                         [](const auto& tested) { return tested.param.name; });

TEST_P(Job, EndsWhereRankZeroRefusesTheFolder) {
  const auto out = folder_ / "out";
  std::filesystem::create_directory(out);
  std::ofstream(out / "something") << "else\n";
  expect_end(start({"--run.out", out.string()}), 2, "the folder is not empty");
}

// The last rank alone lacks the data.
TEST_P(Job, EndsWhereOneRankHasNoData) {
  std::ofstream rows(folder_ / "data.csv");
  for (int i = 0; i < 100; ++i) rows << i % 7 << ',' << i % 5 << ',' << i % 2 << '\n';
  rows.close();
  const Words keys =
      kSmall + GetParam().keys + Words{"--data.dataset", "csv", "--run.out", (folder_ / "out").string()};
  const auto ranks = [&](int count, const std::string& file) {
    return Words{"-n", std::to_string(count), kProgram, "train"} + keys +
           Words{"--data.path", (folder_ / file).string()};
  };
  expect_end(Words{"mpirun", "--allow-run-as-root", "--oversubscribe"} +
                 ranks(GetParam().ranks - 1, "data.csv") + Words{":"} + ranks(1, "nowhere.csv"),
             4, "nowhere.csv");
}

TEST(ResumedJob, EndsWhereTheConfigurationHasChanged) {
  const TemporaryFolder folder;
  const Words keys = kSmall + Words{"--topology.name", "ring"};
  run_to_end(mpirun(4), keys, folder / "out");
  Process job(mpirun(4) + keys +
                  Words{"--run.resume", "--run.rounds", "4", "--client.momentum", "0.5", "--run.out",
                        (folder / "out").string()},
              folder / "log");
  EXPECT_EQ(job.wait(kLimit), 2) << job.output();
  EXPECT_THAT(job.output(), HasSubstr("another configuration"));
}

// Containers have little of /dev/shm. Without it the ranks of a node send each other messages.
TEST(SmallSharedMemory, ChangesNoResult) {
  ASSERT_EQ(setenv("TMPDIR", "/tmp", 1), 0);  // the mount would hide a folder in /dev/shm
  const TemporaryFolder folder;
  const Words in_small{
      "unshare", "--mount", "sh", "-c", "mount -t tmpfs -o size=3m small /dev/shm && exec \"$@\"", "sh"};
  if (Process probe(in_small + Words{"true"}, folder / "log"); probe.wait(kLimit) != 0)
    GTEST_SKIP() << "no mounts of our own here: " << probe.output();
  const Words keys{"--data.clients", "3", "--model.name",    "mlp",
                   "--run.rounds",   "2", "--topology.name", "all_to_all"};
  const Words tcp{"mpirun",
                  "--allow-run-as-root",
                  "--oversubscribe",
                  "--mca",
                  "btl",
                  "tcp,self",
                  "--mca",
                  "btl_tcp_if_include",
                  "lo",
                  "-n",
                  "3",
                  kProgram,
                  "train"};
  const auto out = folder / "small";
  Process job(in_small + tcp + keys + Words{"--run.out", out.string()}, folder / "log");
  const Outcome small = outcome_of(finish(job, out));
  EXPECT_THAT(job.output(), HasSubstr("/dev/shm has too little room"));
  EXPECT_EQ(small, outcome_of(run_to_end({kProgram, "simulate"}, keys, folder / "simulate")));
}

// Features of the last class are out of all proportion. It is rare, so that it lies in one shard: one
// client's training diverges, and the others' does not.
class Diverging : public ::testing::TestWithParam<Shape> {
 protected:
  Diverging() {
    std::ofstream rows(folder_ / "data.csv");
    for (int i = 0; i < 400; ++i) {
      const int label = i % 10 == 0 ? 3 : i % 3;
      rows << (label == 3 ? "3e30" : std::to_string(label)) << ',' << i % 7 << ',' << label << '\n';
    }
  }
  Words keys() const {
    return Words{"--data.dataset",
                 "csv",
                 "--data.path",
                 (folder_ / "data.csv").string(),
                 "--data.standardize=false",
                 "--data.partition",
                 "shards",
                 "--data.shards_per_client",
                 "1",
                 "--data.clients",
                 "4",
                 "--model.name",
                 "logistic",
                 "--run.rounds",
                 "3",
                 "-q"} +
           GetParam().keys;
  }
  const TemporaryFolder folder_;
};

const std::string kReason = "client [0-3] is lost \\(round 1: .*finite";

INSTANTIATE_TEST_SUITE_P(
    Peers, Diverging,
    ::testing::Values(Shape{"ring", {"--topology.name", "ring"}},
                      Shape{"all_to_all", {"--topology.name", "all_to_all"}},
                      Shape{"ring_qsgd", {"--topology.name", "ring", "--compression.up", "qsgd"}},
                      Shape{"sync_sgd", {"--topology.name", "ring", "--algorithm.name", "sync_sgd"}},
                      Shape{"gossip", {"--topology.name", "gossip"}},
                      Shape{"gossip_one_bit", {"--topology.name", "gossip", "--compression.down", "one_bit"}},
                      Shape{"gossip_async", {"--topology.name", "gossip", "--sync.mode", "async"}}),
    [](const auto& tested) { return tested.param.name; });

TEST_P(Diverging, EndsTheJobAndIsNamed) {
  const auto out = folder_ / "mpi";
  Process job(mpirun(4) + keys() + Words{"--run.out", out.string()}, folder_ / "log");
  EXPECT_THAT(finish(job, out, 3).value("stopped_by", ""), ContainsRegex(kReason)) << job.output();
  EXPECT_THAT(job.output(), ContainsRegex(kReason));
}

TEST_P(Diverging, EndsSumsEverywhereAndLeavesGossip) {
  const bool gossips = GetParam().name.starts_with("gossip");
  const int code = gossips ? 0 : 3;
  const auto out = folder_ / "simulate";
  Process simulation(Words{kProgram, "simulate"} + keys() + Words{"--run.out", out.string()},
                     folder_ / "log");
  const auto simulated = finish(simulation, out, code);
  EXPECT_THAT(simulation.output(),
              ContainsRegex(gossips ? "client [0-3] is lost: round 1: .*finite" : kReason));

  Fleet fleet(keys(), folder_);
  const auto summary = fleet.finish(code);
  EXPECT_EQ(summary.value("rounds", -1), simulated.value("rounds", -2));
  int diverged = 0;
  for (int k = 0; k < fleet.clients(); ++k) {
    Process& client = fleet.client(k);
    const auto ended = client.wait(kLimit);
    const bool by_itself =
        client.output().find("client " + std::to_string(k) + ": round 1: ") != std::string::npos;
    diverged += by_itself ? 1 : 0;
    EXPECT_EQ(ended, by_itself ? 3 : code) << client.output();
    if (!gossips && !by_itself) {
      EXPECT_THAT(client.output(), ContainsRegex(kReason));
    }
  }
  EXPECT_GE(diverged, 1);
  if (GetParam().name != "sync_sgd") {  // whose gradients all have summed
    EXPECT_EQ(diverged, 1);
  }
}

}  // namespace
}  // namespace gossamer::testing
