// Runs that the released commits stored go on to the same models as they did there. tests/released has
// samples. The other runs are in a folder `released` beside the real data, and are skipped without it.
#include <gmock/gmock.h>

#include <algorithm>
#include <iomanip>
#include <sstream>

#include "integration/fleet.h"
#include "tests/support/folders.h"

namespace gossamer::testing {
namespace {

std::filesystem::path released(const std::string& commit) {
  return source_folder() / "tests/released" / commit;
}

// The releases ran on x86-64 with libtorch 1.13. Other builds may round differently.
void expect_same_bits(const std::string& found, const std::string& stored) {
  if (!GOSSAMER_ROUNDS_AS_RELEASED && found != stored)
    GTEST_SKIP() << "it opens, but this build rounds otherwise";
  EXPECT_EQ(found, stored);
}

struct StoredRun {
  std::string commit, name;
  bool corrected = false;  // its method, so that it goes on to another model (CHANGELOG.md)

  bool is_sample() const {
    if (commit == "9c9de6eb" && (name == "server_dgc" || name == "gossip_dgc" || name == "init_arrays"))
      return true;
    if (commit == "df956d1b" && (name == "server_top_k" || name == "sync_sgd_auto")) return true;
    if (name == "changed") return true;
    return name == "table" || name == "private_seeded" || (name == "secure" && commit == "e41dd70c");
  }
};

std::ostream& operator<<(std::ostream& out, const StoredRun& run) {
  return out << run.commit << '/' << run.name;
}

std::vector<StoredRun> stored_runs() {
  std::vector<StoredRun> runs;
  for (const char* name :
       {"adaptive_clip", "adaptive_tau", "auto", "batch_norm", "buffered", "dgc_adam", "easgd", "gossip",
        "one_bit", "one_bit_down", "private", "private_seeded", "ring", "shards", "ssp", "tree"})
    runs.push_back({"1699ff9", name});
  for (const char* name :
       {"codistillation", "diloco", "feddyn", "personal", "power_of_choice", "scaffold", "table"})
    runs.push_back({"caf5f53", name});
  for (const char* name : {"adamw_kept", "centered", "fednova", "sync_one_bit"})
    runs.push_back({"caf5f53", name, true});
  for (const char* name :
       {"filters", "lbfgs", "pipeline", "pipeline_reset", "pruned", "split", "table", "tree_of_peers"})
    runs.push_back({"1b86fe9", name});
  for (const char* name : {"secure", "two_servers"}) runs.push_back({"1b86fe9", name, true});
  for (const char* name : {"filters", "lbfgs", "pipeline", "pipeline_reset", "pruned", "secure", "split",
                           "table", "tree_of_peers", "two_servers"})
    runs.push_back({"e41dd70c", name});
  for (const char* name : {"backup", "ring_chunks", "shards_one_bit"})
    runs.push_back({"e41dd70c", name, true});
  for (const char* name :
       {"backup", "filters", "gossip_async", "lbfgs", "pipeline", "pipeline_reset", "pruned", "ring_chunks",
        "ring_ssp", "secure", "shards_one_bit", "split", "table", "tree_of_peers", "turns", "two_servers"}) {
    const bool clips_ternary = name == std::string("gossip_async");
    runs.push_back({"ba1adabc", name, clips_ternary});
    runs.push_back({"9c9de6eb", name, clips_ternary});
    runs.push_back({"df956d1b", name});
  }
  for (const char* name : {"buffered_momentum", "gossip_dgc", "gossip_terngrad", "init_arrays", "init_corpus",
                           "ring_adamw", "ring_dgc", "server_dgc"}) {
    runs.push_back({"9c9de6eb", name, name == std::string("gossip_terngrad")});
    runs.push_back({"df956d1b", name});
  }
  for (const char* name : {"async_momentum", "server_top_k", "sync_sgd_dgc"})
    runs.push_back({"df956d1b", name});
  for (const char* name : {"sync_sgd_one_bit", "sync_sgd_powersgd"}) {
    runs.push_back({"9c9de6eb", name, true});
    runs.push_back({"df956d1b", name});
  }
  runs.push_back({"df956d1b", "sync_sgd_auto", true});
  for (const StoredRun& run : std::vector(runs)) {
    if (run.commit == "df956d1b") runs.push_back({"5cf4e0fb", run.name});
  }
  for (const char* name : {"changed", "diloco", "eamsgd", "feddyn", "fedprox_adam", "gossip_eden", "scaffold",
                           "server_eden", "sync_sgd_eden"})
    runs.push_back({"5cf4e0fb", name});
  return runs;
}

// A line of expected.tsv: what the run came to in the end.
struct Expected {
  int exit_code = -1;
  std::int64_t rounds = 0;
  std::string sha, epsilon;
};

Expected expected_of(const StoredRun& run) {
  std::istringstream lines(read_file(released(run.commit) / "expected.tsv"));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    std::string name, code, rounds;
    Expected expected;
    std::getline(fields, name, '\t');
    std::getline(fields, code, '\t');
    std::getline(fields, rounds, '\t');
    std::getline(fields, expected.sha, '\t');
    std::getline(fields, expected.epsilon, '\t');
    if (name != run.name) continue;
    expected.exit_code = std::stoi(code);
    expected.rounds = std::stoll(rounds);
    return expected;
  }
  ADD_FAILURE() << run.name << " is not in expected.tsv";
  return {};
}

// Rounds that were trained again would have other times, and might still lead to the same model.
void expect_stored_rounds_stay(const std::filesystem::path& stored, const std::filesystem::path& resumed) {
  std::istringstream old_lines(read_file(stored / "metrics.jsonl"));
  std::istringstream lines(read_file(resumed / "metrics.jsonl"));
  for (std::string old_line, line; std::getline(old_lines, old_line);) {
    ASSERT_TRUE(std::getline(lines, line));
    old_line.pop_back();  // newer fields come before the closing brace
    EXPECT_THAT(line, ::testing::StartsWith(old_line)) << "it was trained again";
  }
}

void copy_folder(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
  for (const auto& entry : std::filesystem::recursive_directory_iterator(to))
    std::filesystem::permissions(entry, std::filesystem::perms::owner_write,
                                 std::filesystem::perm_options::add);
  std::filesystem::permissions(to, std::filesystem::perms::owner_write, std::filesystem::perm_options::add);
}

// The program with the kernels that the models were made with, started in the folder of the stored runs.
Words program(const std::filesystem::path& stored) {
  const char* const loaded = std::getenv("OPENBLAS_CORETYPE");
  const bool can_fork = loaded != nullptr && std::string(loaded) == "Haswell";
  return {"env", "-C", stored.string(), "OPENBLAS_CORETYPE=Haswell", can_fork ? kRank : kProgram};
}

class Released : public ::testing::Test {
 protected:
  // Resumes a copy of a stored run with a server and two clients; with `states`, from copies of theirs.
  nlohmann::json resume_fleet(const std::filesystem::path& run, const Words& keys, bool states) {
    const std::string address = "tcp://127.0.0.1:" + std::to_string(free_port());
    const Words start = program(run.parent_path());
    const Words common = Words{(run / "config.ini").string(), "-q"} + keys;
    copy_folder(run, out);
    Process server(start + Words{"server"} + common +
                       Words{"--server.listen", address, "--run.out", out.string(), "--run.resume"},
                   folder / "server.log");
    std::vector<std::unique_ptr<Process>> clients;
    for (const std::string id : {"0", "1"}) {
      Words own{"--server.connect", address, "--client.id", id};
      if (states) {
        copy_folder(run.string() + "_state_" + id, folder / ("state" + id));
        own = own + Words{"--client.state_dir", (folder / ("state" + id)).string()};
      }
      clients.push_back(std::make_unique<Process>(start + Words{"client"} + common + own,
                                                  folder / ("client" + id + ".log")));
    }
    nlohmann::json summary = finish(server, out);
    for (const auto& client : clients) Fleet::expect_end(*client, 0);
    return summary;
  }

  const TemporaryFolder folder;
  const std::filesystem::path out = folder / "run";
};

class ReleasedRun : public Released, public ::testing::WithParamInterface<StoredRun> {};

TEST_P(ReleasedRun, GoesOnToItsModel) {
  const StoredRun& run = GetParam();
  const Expected expected = expected_of(run);
  const std::filesystem::path archive =
      std::filesystem::absolute(real_data() / "../released").lexically_normal();
  if (!run.is_sample() && !std::filesystem::exists(archive))
    GTEST_SKIP() << "no stored runs in " << archive << " (GOSSAMER_DATA)";
  const std::filesystem::path stored = run.is_sample() ? released(run.commit) : archive / run.commit;
  copy_folder(stored / run.name, out);
  Process process(
      program(stored) + Words{"simulate", run.name + "/config.ini", "--run.out", out.string(), "--run.resume",
                              "--run.rounds", std::to_string(expected.rounds), "-q"},
      folder / "log");
  const nlohmann::json summary = finish(process, out, expected.exit_code);
  EXPECT_EQ(summary.value("rounds", 0), expected.rounds) << process.output();
  expect_stored_rounds_stay(stored / run.name, out);
  if (!run.corrected && expected.sha.find(' ') == std::string::npos) {
    expect_same_bits(summary.value("model_sha256", ""), expected.sha);
  }
  if (expected.epsilon != "None") {
    EXPECT_NEAR(summary.at("epsilon").get<double>(), std::stod(expected.epsilon), 1e-9);
  }
}

INSTANTIATE_TEST_SUITE_P(Stored, ReleasedRun, ::testing::ValuesIn(stored_runs()),
                         [](const auto& tested) { return tested.param.name + '_' + tested.param.commit; });

TEST_F(Released, NoStoredRunIsLeftOut) {
  const std::vector<StoredRun> runs = stored_runs();
  for (const char* commit :
       {"1699ff9", "caf5f53", "1b86fe9", "e41dd70c", "ba1adabc", "9c9de6eb", "df956d1b", "5cf4e0fb"}) {
    const std::string table = read_file(released(commit) / "expected.tsv");
    EXPECT_EQ(std::ranges::count(runs, std::string(commit), &StoredRun::commit),
              std::ranges::count(table, '\n') - 1)
        << commit;
  }
}

// The same model as one run from the first round on: what the clients had left out is in their folders.
TEST_F(Released, FleetGoesOnWithItsClientsStates) {
  const std::filesystem::path stored = released("1699ff9");
  const Words keys{"--run.rounds", "8"};
  const nlohmann::json resumed = resume_fleet(stored / "fleet", keys, true);
  const nlohmann::json straight =
      run_to_end(program(stored) + Words{"simulate", "fleet/config.ini", "-q"}, keys, folder / "straight");
  expect_same_bits(resumed.at("model_sha256"), straight.at("model_sha256"));
}

TEST_F(Released, KilledServerGoesOnFromItsJournal) {
  const std::filesystem::path stored = released("caf5f53");
  const nlohmann::json resumed = resume_fleet(stored / "killed", {}, false);
  EXPECT_EQ(resumed.at("rounds"), 30);
  expect_stored_rounds_stay(stored / "killed", out);
  const nlohmann::json untrained =
      run_to_end(program(stored) + Words{"simulate", "killed/config.ini", "-q"},
                 {"--model.initial", "killed/model-after-30.pt", "--run.rounds", "0"}, folder / "loaded");
  expect_same_bits(resumed.at("model_sha256"), untrained.at("model_sha256"));
}

TEST_F(Released, ModelOfATablePredictsTheSame) {
  const std::filesystem::path stored = released("caf5f53");
  Process predict(program(stored) + Words{"predict", "table/config.ini", "--model", "table/model.pt",
                                          "--input", "new.csv", "--out", out.string()},
                  folder / "log");
  ASSERT_EQ(predict.wait(kLimit), 0) << predict.output();
  // That commit wrote four decimals.
  std::istringstream lines(read_file(out));
  std::ostringstream rounded;
  rounded << std::fixed << std::setprecision(4);
  std::string text;
  std::getline(lines, text);
  rounded << text << '\n';
  for (double probability = 0; std::getline(lines >> std::ws, text, ',') >> probability;)
    rounded << text << ',' << probability << '\n';
  expect_same_bits(rounded.str(), read_file(stored / "table/predicted.csv"));
}

TEST_F(Released, ModelFileAlonePredictsTheSame) {
  for (const char* commit : {"1b86fe9", "e41dd70c", "ba1adabc", "9c9de6eb", "df956d1b", "5cf4e0fb"}) {
    SCOPED_TRACE(commit);
    std::filesystem::remove(out);
    const std::filesystem::path stored = released(commit);
    Process predict(program(stored) + Words{"predict", "--model", "table/model.safetensors", "--input",
                                            "new.csv", "--out", out.string()},
                    folder / "log");
    ASSERT_EQ(predict.wait(kLimit), 0) << predict.output();
    expect_same_bits(read_file(out), read_file(stored / "table/predicted.csv"));
  }
}

}  // namespace
}  // namespace gossamer::testing
