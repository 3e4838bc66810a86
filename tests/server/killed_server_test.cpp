// A server that is killed at any change of its files, and started again.
#include <gmock/gmock.h>
#include <sys/wait.h>
#include <unistd.h>

#include <sstream>

#include "comms/codec.h"
#include "core/error.h"
#include "core/files.h"
#include "server/driver/transport_driver.h"
#include "tests/comms/scripted_transport.h"
#include "tests/core/temporary_folder.h"
#include "tests/server/coordinator_support.h"
#include "tests/support/crashing_files.h"

namespace gossamer {
namespace {

constexpr ClientId kClients = 3;
constexpr Round kRounds = 3;
constexpr int kNever = 0;

#ifdef GOSSAMER_SANITIZED
constexpr int kStep = 7;
#else
constexpr int kStep = 1;
#endif

using MoreKeys = std::map<std::string, std::string>;

// Notes an output of a server in a file. stdio's writes are no points of failure.
void publish(const std::filesystem::path& folder, const std::string& line) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen((folder / "published").c_str(), "ae"),
                                                             &std::fclose);
  std::fprintf(file.get(), "%s\n", line.c_str());
}

std::set<std::string> published_in(const std::filesystem::path& folder) {
  std::set<std::string> lines;
  std::istringstream text(read_text(folder / "published"));
  for (std::string line; std::getline(text, line);) lines.insert(line);
  return lines;
}

// Each client answers each model at once, with what its number and the round say.
void answer(ScriptedTransport& transport, const FrameHeader& header) {
  const auto rank = static_cast<Rank>(header.client) + 1;
  const auto part = static_cast<float>(header.client + 1);
  if (header.type == FrameType::model)
    transport.inbox.push_back(Message{
        rank,
        encode_update(0, update_of(header.client, header.round, {part, static_cast<float>(header.round)},
                                   static_cast<double>(part)))});
  if (header.type == FrameType::finish)
    transport.inbox.push_back(Fault{FaultKind::disconnected, "gone", rank});
}

// `stopped`: by a signal, before it has heard anybody. Returns how many clients it has told that the run is
// over.
std::int64_t serve(const std::filesystem::path& folder, bool stopped, MoreKeys keys) {
  keys.insert({{"run.out", folder.string()},
               {"run.resume", "true"},
               {"data.clients", std::to_string(kClients)},
               {"cohort.fraction", "1"},
               {"run.rounds", std::to_string(kRounds)},
               {"server.optimizer", "adam"},
               {"server.checkpoint_every", "2"}});
  const Options options = server_options(keys);
  const auto initial = model_of({0, 0});
  ScriptedTransport transport;
  transport.on_send = [&](const Frame& frame) { answer(transport, frame.header); };
  for (ClientId client = 0; client < kClients; ++client) {
    const Hello hello{options.digest(), initial->layout->fingerprint(), 0, kProtocolVersion};
    transport.inbox.push_back(Message{static_cast<Rank>(client) + 1, encode_hello(0, client, hello, 7)});
  }
  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunFolder run = RunFolder::create(options);
  RunKeeper keeper(options, run, "wall", progress);
  const auto coordinator = make_server_coordinator(options, initial);
  keeper.resume(*coordinator, true);
  Journal journal(run.journal(), options.digest(), coordinator->version(), keeper.ledger_bytes());
  RunServices services;
  services.evaluate = [&](const Parameters& model) {
    publish(folder, std::to_string(coordinator->version()) + " " + sha256(model.values));
    return Evaluation{};
  };
  services.saved = [&](Round version) { journal.rest_on(version); };
  services.save_model = [](const Parameters& model, const std::filesystem::path& path) {
    write_atomically(path, {reinterpret_cast<const char*>(model.values.data()), 2 * sizeof(float)});
  };
  keeper.set_services(std::move(services));
  TransportDriver driver(options, transport, {}, {std::chrono::seconds(60), "", nullptr, 0, nullptr, false});
  const std::string ended = driver.run(
      *coordinator, keeper, [&] { return stopped; }, &journal);
  keeper.finish(*coordinator, ended);
  if (!stopped) journal.end();
  std::int64_t told = 0;
  for (Rank rank = 1; rank <= kClients; ++rank) told += transport.count(FrameType::finish, rank);
  return told;
}

// In a process of its own; its exit status.
int serve_until(const std::filesystem::path& folder, int change, bool stopped = false,
                const MoreKeys& keys = {}) {
  const pid_t child = fork();
  if (child == 0) {
    try {
      testing::end_at_change(change);
      _exit(serve(folder, stopped, keys) > 0 && stopped ? 2 : 0);
    } catch (const std::exception& error) {
      std::fprintf(stderr, "%s\n", error.what());
      _exit(1);
    }
  }
  int status = 0;
  return child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

// What the run has come to, without the time it took.
std::string result_in(const std::filesystem::path& path) {
  const RunFolder folder(path);
  std::ostringstream result;
  std::istringstream lines(read_text(folder.metrics()));
  for (std::string line; std::getline(lines, line);) {
    const RoundMetrics metrics = round_from_json(line);
    result << metrics.round << ' ' << metrics.clients << ' ' << metrics.samples << ' ' << metrics.bytes_up
           << '\n';
  }
  for (const char byte : read_text(folder.model())) result << static_cast<int>(byte) << ' ';
  return result.str();
}

TEST(KilledServer, EndsWithTheSameModelWhereverItWasKilled) {
  const TemporaryFolder folder;
  ASSERT_EQ(serve_until(folder / "whole", kNever), 0);
  const std::string expected = result_in(folder / "whole");
  int change = 1;
  for (;; change += kStep) {
    const std::filesystem::path run = folder / std::to_string(change);
    const int first = serve_until(run, change);
    if (first == 0) break;
    ASSERT_EQ(first, testing::kEndedAtChange);
    // And soon again.
    const int second = serve_until(run, 1 + change % 10);
    ASSERT_TRUE(second == testing::kEndedAtChange || second == 0) << second;
    ASSERT_EQ(serve_until(run, kNever), 0) << "after change " << change;
    ASSERT_EQ(result_in(run), expected) << "after change " << change;
  }
  EXPECT_GT(change, 30);
}

// Those that come back to it while it ends would else end too.
TEST(KilledServer, LeavesItsClientsWaitingIfItIsStoppedAfterItsReturn) {
  const TemporaryFolder folder;
  for (const int change : {10, 15, 20, 25, 30}) {
    const std::filesystem::path run = folder / std::to_string(change);
    ASSERT_EQ(serve_until(run, change), testing::kEndedAtChange);
    EXPECT_EQ(serve_until(run, kNever, true), 0) << change;
    EXPECT_EQ(serve_until(run, kNever), 0) << change;
  }
}

// The noise comes from the operating system, so no two runs have the same models.
class KilledPrivateServer : public ::testing::TestWithParam<std::string> {
 protected:
  int run(const std::string& name, int change, bool stopped = false) const {
    return serve_until(folder_ / name, change, stopped,
                       {{"privacy.mechanism", "gaussian"},
                        {"privacy.placement", "central"},
                        {"privacy.clip_norm", "1"},
                        {"privacy.noise_multiplier", "1"},
                        {"privacy.accountant", "rdp"},
                        {"run.rounds", std::to_string(rounds_)},
                        {"cohort.sampler", GetParam()},
                        {"cohort.fraction", GetParam() == "uniform" ? "1" : "0.4"}});
  }
  double epsilon(const std::string& name) const {
    const std::string lines = read_text(RunFolder(folder_ / name).metrics());
    return round_from_json(lines.substr(lines.rfind('\n', lines.size() - 2) + 1)).epsilon.value();
  }
  // Kills a run after its first release; returns its name.
  std::string killed_after_a_release() const {
    for (int attempt = 0, change = 1;; ++attempt, ++change) {
      std::string name = std::to_string(attempt);
      const int status = run(name, change);
      if (status != testing::kEndedAtChange && status != 0) return name;
      if (!std::filesystem::exists(folder_ / name / "published")) continue;
      if (published_in(folder_ / name).size() == 1) return name;
      change = 0;  // with empty Poisson cohorts this run got further than the one before
    }
  }

  TemporaryFolder folder_;
  Round rounds_ = kRounds;
};

TEST_P(KilledPrivateServer, ReleasesAndCountsEachRoundOnce) {
  ASSERT_EQ(run("whole", kNever), 0);
  int change = 1;
  for (;; change += kStep) {
    SCOPED_TRACE(change);
    const std::string name = std::to_string(change);
    const int first = run(name, change);
    if (first == 0) break;
    ASSERT_EQ(first, testing::kEndedAtChange);
    // Killed again, or stopped by a signal.
    ASSERT_NE(change % 3 == 0 ? run(name, kNever, true) : run(name, 1 + change % 20), 1);
    ASSERT_EQ(run(name, kNever), 0);
    ASSERT_EQ(std::ssize(published_in(folder_ / name)), kRounds);
    ASSERT_NE(published_in(folder_ / name), published_in(folder_ / "whole"));
    ASSERT_EQ(epsilon(name), epsilon("whole"));
  }
  EXPECT_GT(change, 30);
}

TEST_P(KilledPrivateServer, PaysAgainIfItsJournalIsDeleted) {
  ASSERT_EQ(run("whole", kNever), 0);
  const std::string name = killed_after_a_release();
  ASSERT_TRUE(std::filesystem::remove(RunFolder(folder_ / name).journal()));
  ASSERT_EQ(run(name, kNever, true), 0);
  ASSERT_EQ(run(name, kNever), 0);
  EXPECT_EQ(std::ssize(published_in(folder_ / name)), kRounds + 1);
  EXPECT_GT(epsilon(name), epsilon("whole"));
}

// A backup, for example.
TEST_P(KilledPrivateServer, RefusesAJournalThatIsBehindTheLedger) {
  rounds_ = 20;  // a replay passes empty Poisson cohorts by itself, and must not reach the last round so
  const std::string name = killed_after_a_release();
  const RunFolder folder(folder_ / name);
  const std::string old = read_text(folder.journal());
  ASSERT_EQ(run(name, kNever), 0);
  std::filesystem::remove_all(folder.checkpoint_dir());
  write_atomically(folder.journal(), old);
  EXPECT_EQ(run(name, kNever), 1);
}

INSTANTIATE_TEST_SUITE_P(Cohorts, KilledPrivateServer, ::testing::Values("poisson", "turns", "uniform"),
                         [](const auto& sampler) { return sampler.param; });

TEST(KilledServer, NoticesThatItsJournalGivesAnotherModel) {
  const TemporaryFolder folder;
  const Options options = server_options({{"run.out", (folder / "run").string()},
                                          {"data.clients", "1"},
                                          {"privacy.mechanism", "gaussian"},
                                          {"privacy.placement", "central"},
                                          {"privacy.clip_norm", "1"},
                                          {"privacy.noise_multiplier", "1"}});
  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunKeeper keeper(options, RunFolder::create(options), "wall", progress);
  const auto coordinator = make_server_coordinator(options, model_of({0}));
  keeper.resume(*coordinator, true);
  const auto open = [&] { return Journal(keeper.folder().journal(), 1, 0, keeper.ledger_bytes()); };
  Journal written = open();
  written.add(Joined{0}, 0);
  written.add(Arrived{update_of(0, 1, {1})}, 0);
  RoundMetrics metrics;
  metrics.round = 1;
  written.committed(metrics, {}, 0, 12345);
  Journal journal = open();
  EXPECT_THAT([&] { replay(journal, *coordinator, keeper); },
              ::testing::ThrowsMessage<FileError>(::testing::HasSubstr("gives another model in round 1")));
}

}  // namespace
}  // namespace gossamer
