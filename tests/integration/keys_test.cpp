// Keys as a user meets them: made by keygen, used by fleets of every topology, and missing on one side.
#include <gmock/gmock.h>

#include <algorithm>
#include <csignal>
#include <fstream>
#include <memory>

#include "integration/fleet.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr int kClients = 3;

struct KeyedCase {
  std::string name;
  Words keys;
  // Server processes beside the first: their ids, to which they connect, and of each client its server.
  std::vector<int> servers;
  std::vector<int> of_clients{-1, -1, -1};
};

// The processes of one run, each with the flags that the documentation gives it.
class KeyedRun {
 public:
  KeyedRun(const TemporaryFolder& folder, Words keys) : folder_(folder), keys_(std::move(keys)) {}

  static Words server_flags(const TemporaryFolder& folder) {
    return {"--security.key_file", (folder / "keys/secret/server.key").string(), "--security.clients",
            (folder / "keys/clients").string()};
  }
  static Words client_flags(const TemporaryFolder& folder, int client) {
    return {"--security.key_file",   (folder / ("keys/secret/" + std::to_string(client) + ".key")).string(),
            "--security.server_key", (folder / "keys/server.pub").string(),
            "--security.clients",    (folder / "keys/clients").string()};
  }

  Process& start(const std::string& command, const Words& flags) {
    const std::string log = "log" + std::to_string(processes_.size());
    processes_.push_back(std::make_unique<Process>(Words{kProgram, command} + keys_ + flags, folder_ / log));
    return *processes_.back();
  }
  void expect_all_end(int expected) {
    for (const auto& process : processes_) Fleet::expect_end(*process, expected);
  }

 private:
  const TemporaryFolder& folder_;
  Words keys_;
  std::vector<std::unique_ptr<Process>> processes_;
};

std::string local_port() { return "tcp://127.0.0.1:" + std::to_string(free_port()); }

void make_keys(const TemporaryFolder& folder) {
  Process keygen({kProgram, "keygen", (folder / "keys").string(), "--clients", std::to_string(kClients)},
                 folder / "keygen.log");
  ASSERT_EQ(keygen.wait(kLimit), 0) << keygen.output();
  EXPECT_THAT(keygen.output(), HasSubstr("made 4 key pairs"));
}

class Keys : public ::testing::TestWithParam<KeyedCase> {};

// The bytes that count are those before encryption, so they are the simulation's too.
TEST_P(Keys, ChangeNothingOfARun) {
  const TemporaryFolder folder;
  make_keys(folder);
  const Words keys = Words{"--data.clients",
                           std::to_string(kClients),
                           "--cohort.fraction",
                           "1",
                           "--model.name",
                           "mlp",
                           "--run.rounds",
                           "3",
                           "--run.seed",
                           "5",
                           "-q"} +
                     GetParam().keys;
  const Outcome simulated = outcome_of(run_to_end({kProgram, "simulate"}, keys, folder / "simulate"));
  KeyedRun run(folder, keys);
  const std::string root = local_port();
  Process& server =
      run.start("server", KeyedRun::server_flags(folder) +
                              Words{"--server.listen", root, "--run.out", (folder / "zmq").string()});
  std::vector<std::string> addresses;
  for (const int id : GetParam().servers) {
    addresses.push_back(local_port());
    run.start("server",
              KeyedRun::server_flags(folder) + Words{"--server.id", std::to_string(id), "--server.connect",
                                                     root, "--server.listen", addresses.back()});
  }
  for (int k = 0; k < kClients; ++k) {
    const int of = GetParam().of_clients.at(static_cast<std::size_t>(k));
    run.start("client", KeyedRun::client_flags(folder, k) +
                            Words{"--client.id", std::to_string(k), "--server.connect",
                                  of < 0 ? root : addresses.at(static_cast<std::size_t>(of))});
  }
  EXPECT_EQ(outcome_of(finish(server, folder / "zmq")), simulated);
  run.expect_all_end(0);
  const std::string secret = read_file(folder / "keys/secret/server.key").substr(0, 40);
  EXPECT_THAT(read_file(folder / "zmq/config.ini"), Not(HasSubstr(secret)));
}

INSTANTIATE_TEST_SUITE_P(
    Of, Keys,
    ::testing::Values(
        KeyedCase{"OneServer", {}, {}}, KeyedCase{"Shards", {"--server.shards", "2"}, {1}},
        KeyedCase{"Tree", {"--topology.name", "tree", "--topology.tree.fanout", "2"}, {0, 1}, {0, 1, 1}},
        KeyedCase{"Ring", {"--topology.name", "ring"}, {}},
        KeyedCase{"Gossip", {"--topology.name", "gossip"}, {}}),
    [](const auto& tested) { return tested.param.name; });

TEST(Keygen, WritesNothingTwice) {
  const TemporaryFolder folder;
  make_keys(folder);
  const std::string before = read_file(folder / "keys/secret/server.key");
  const auto again = [&](const std::string& clients, int code) {
    Process keygen({kProgram, "keygen", (folder / "keys").string(), "--clients", clients},
                   folder / "again.log");
    EXPECT_EQ(keygen.wait(kLimit), code);
    return keygen.output();
  };
  EXPECT_THAT(again("3", 2), HasSubstr("already"));
  EXPECT_THAT(again("0", 2), HasSubstr("--clients = 0: expected a whole number from 1"));
  EXPECT_THAT(again("5", 0), HasSubstr("made 2 key pairs"));
  EXPECT_EQ(read_file(folder / "keys/secret/server.key"), before);
  EXPECT_EQ(read_file(folder / "keys/secret/.gitignore"), "*\n");
}

TEST(Keygen, AddsARosterToAnOlderFolderAndKeepsTheLinesOfSites) {
  const TemporaryFolder folder;
  make_keys(folder);
  const auto keygen = [&](const std::string& name, const Words& flags, int code = 0) {
    Process process(Words{kProgram, "keygen", (folder / name).string()} + flags, folder / "again.log");
    EXPECT_EQ(process.wait(kLimit), code);
    return process.output();
  };
  const std::string own = keygen("site", {"--site", "1"});
  EXPECT_EQ(keygen("site", {"--site", "1"}), own);
  EXPECT_FALSE(std::filesystem::exists(folder / "site/server.pub"));
  EXPECT_THAT(keygen("site", {"--site", "-1"}, 2), HasSubstr("--site = -1: expected"));

  for (const char* name : {"0.sign", "1.sign", "2.sign"})
    std::filesystem::remove(folder / "keys/secret" / name);
  std::ofstream(folder / "keys/roster.txt") << own;
  EXPECT_THAT(keygen("keys", {"--clients", "3"}), HasSubstr("added 2 signing keys"));
  EXPECT_THAT(read_file(folder / "keys/roster.txt"), ::testing::StartsWith(own + "0 "));
  EXPECT_FALSE(std::filesystem::exists(folder / "keys/secret/1.sign"));
}

TEST(KeyFiles, MayHavePathsThatLookLikeKeys) {
  const TemporaryFolder folder;
  make_keys(folder);
  const std::string secret(40, 'a'), servers(40, 'b'), address = local_port();
  std::filesystem::copy(folder / "keys/secret/0.key", folder / secret);
  std::filesystem::copy(folder / "keys/server.pub", folder / servers);
  const Words keys{"--data.clients", "1", "--model.name", "logistic", "--run.rounds", "1"};
  KeyedRun run(folder, keys);
  run.start("server", KeyedRun::server_flags(folder) +
                          Words{"--server.listen", address, "--run.out", (folder / "run").string()});
  Process client(Words{"env", "-C", (folder / ".").string(), kProgram, "client", "--server.connect", address,
                       "--security.key_file", secret, "--security.server_key", servers} +
                     keys,
                 folder / "client.log");
  ASSERT_EQ(client.wait(kLimit), 0) << client.output();
  run.expect_all_end(0);
}

TEST(KeysOnOneSide, EndTheClientWithOneLine) {
  const TemporaryFolder folder;
  make_keys(folder);
  const Words keys{"--data.clients", "3", "-q"};
  KeyedRun run(folder, keys);
  const std::string with = local_port(), without = local_port();
  Process& keyed =
      run.start("server", KeyedRun::server_flags(folder) +
                              Words{"--server.listen", with, "--run.out", (folder / "a").string()});
  Process& plain = run.start("server", {"--server.listen", without, "--run.out", (folder / "b").string()});
  const auto expect_line = [&](const Words& flags, int code, const std::string& text) {
    Process& client = run.start("client", flags);
    EXPECT_EQ(client.wait(kLimit), code) << client.output();
    EXPECT_THAT(client.output(), HasSubstr(text));
    EXPECT_EQ(std::ranges::count(client.output(), '\n'), 1) << client.output();
  };
  expect_line({"--server.connect", with}, 2, "give security.key_file and security.server_key");
  expect_line(KeyedRun::client_flags(folder, 0) + Words{"--server.connect", without}, 2,
              "the server has no keys");
  expect_line(KeyedRun::client_flags(folder, 0) + Words{"--server.connect", with, "--client.id", "1"}, 2,
              "its key is that of client 0");
  expect_line({"--server.connect", with, "--security.key_file", (folder / "keys/secret/0.key").string()}, 2,
              "security.server_key is missing");
  expect_line({"--server.connect", with, "--security.server_key", (folder / "keys/server.pub").string()}, 2,
              "security.key_file is missing");
  for (Process* const server : {&keyed, &plain}) {
    server->signal(SIGTERM);
    EXPECT_EQ(server->wait(kLimit), 0) << server->output();
  }
}

}  // namespace
}  // namespace gossamer::testing
