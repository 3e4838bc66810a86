// Every pair of a topology and a sync mode either trains, or is refused in one line; and every algorithm with
// them.
#include <gmock/gmock.h>

#include <filesystem>

#include "core/error.h"
#include "core/settings/ini.h"
#include "engine/rules/combinations.h"
#include "tests/simulation/simulated_peers.h"
#include "tests/support/folders.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

std::string mnist() {
  const std::filesystem::path folder = real_data() / "mnist";
  return std::filesystem::exists(folder) ? folder.string() : std::string();
}

double accuracy_of(const Keys& keys, const Keys& data) {
  const TemporaryFolder folder;
  const Keys all = keys + data + Keys{{"data.clients", "10"}, {"run.eval_every", "1"}};
  const std::string& topology = keys.at("topology.name");
  const bool server = topology == "parameter_server" || topology == "tree";
  const Outcome outcome = server ? simulate_in(folder, all, 2) : simulate_peers_in(folder, all, 2);
  double best = 0;
  for (const RoundMetrics& round : outcome.rounds) best = std::max(best, round.test_accuracy.value_or(0));
  return best;
}

// What resolve() says; empty where it accepts.
std::string resolved(const Keys& keys, RunsIn place) {
  Options options(full_schema());
  for (const auto& [key, value] : keys) options.set(key, value);
  try {
    resolve(options, place);
  } catch (const ConfigError& error) {
    return error.what();
  }
  return {};
}

class Combinations : public ::testing::TestWithParam<std::tuple<std::string, std::string>> {};

TEST_P(Combinations, TrainOrAreRefused) {
  const auto& [topology, mode] = GetParam();
  const Keys keys{{"topology.name", topology}, {"sync.mode", mode}};
  const auto refusal = refusal_of_combination(topology, mode, "fedavg", RunsIn::simulation);
  EXPECT_EQ(resolved(keys, RunsIn::simulation), refusal.value_or(""));
  if (refusal) {
    EXPECT_THAT(*refusal, HasSubstr("use "));
    EXPECT_THAT(*refusal, ::testing::Not(HasSubstr("\n")));
    EXPECT_THAT(*refusal, HasSubstr(topology));
    return;
  }
  // Without MNIST, drawn digits: 600 of them do not teach as much.
  const bool real = !mnist().empty();
  const Keys data =
      real ? Keys{{"data.dataset", "mnist"}, {"data.path", mnist()}} : Keys{{"data.dataset", "digits"}};
  const Keys training = keys + Keys{{"run.rounds", mode != "async" || topology == "gossip" ? "5" : "50"}};
  std::vector<Keys> ways{training};
  if (topology == "gossip") {
    ways = {training + Keys{{"topology.gossip.method", "pairwise"}},
            training + Keys{{"topology.gossip.method", mode == "bsp" ? "d_psgd" : "go_sgd"}}};
  }
  for (const Keys& way : ways) EXPECT_GE(accuracy_of(way, data), real ? 0.88 : 0.5);
}

INSTANTIATE_TEST_SUITE_P(Every, Combinations,
                         ::testing::Combine(::testing::ValuesIn(topologies().names()),
                                          ::testing::ValuesIn(sync_policies().names())),
                         [](const auto& tested) {
                           return std::get<0>(tested.param) + "_" + std::get<1>(tested.param);
                         });

// Every key as a run's own config.ini has it.
Keys written_by(const Options& options) {
  Keys keys;
  for (const IniEntry& entry : parse_ini(options.to_ini(), "config.ini")) keys[entry.key] = entry.value;
  return keys;
}

// A run's own config.ini starts it again, whatever was chosen.
TEST(ConfigurationOfEveryRun, IsAcceptedAgainAsItWasWritten) {
  std::vector<Keys> chosen;
  for (const std::string& topology : topologies().names()) {
    for (const std::string& mode : sync_policies().names()) {
      for (const std::string& algorithm : algorithms().names())
        chosen.push_back({{"topology.name", topology}, {"sync.mode", mode}, {"algorithm.name", algorithm}});
    }
  }
  for (const MethodGroup& group : all_methods()) {
    for (const MethodInfo& method : group.methods) chosen.push_back({{group.chooser, method.name}});
  }
  const Keys noise{
      {"privacy.mechanism", "gaussian"}, {"privacy.clip_norm", "1"}, {"privacy.noise_multiplier", "1"}};
  for (const char* placement : {"client", "central", "example"})
    chosen.push_back(noise + Keys{{"privacy.placement", placement}});
  chosen.push_back({{"cohort.size", "10"}});
  chosen.push_back({{"cohort.fraction", "0.2"}, {"client.state_dir", "states"}});
  chosen.push_back({{"topology.name", "gossip"}, {"compression.down", "top_k"}});
  int accepted = 0;
  for (const Keys& keys : chosen) {
    Options options(full_schema());
    for (const auto& [key, value] : keys) options.set(key, value);
    try {
      resolve(options);
    } catch (const ConfigError&) {
      continue;
    }
    ++accepted;
    const Keys written = written_by(options);
    EXPECT_EQ(resolved(written, RunsIn::anywhere), "") << ::testing::PrintToString(keys);
    Options again(full_schema());
    for (const auto& [key, value] : written) again.set(key, value);
    resolve(again);
    EXPECT_EQ(again.digest(), options.digest()) << ::testing::PrintToString(keys);
  }
  EXPECT_GT(accepted, 150);
}

TEST(AggregatorsOfWholeRounds, AreRefusedWhereTheyCannotHold) {
  const auto said = [](const Keys& keys) {
    return resolved(Keys{{"server.aggregator", "median"}} + keys, RunsIn::simulation);
  };
  EXPECT_EQ(said({}), "");
  EXPECT_EQ(said({{"sync.mode", "buffered"}}), "");
  EXPECT_EQ(said({{"server.shards", "2"}}), "");
  EXPECT_EQ(said({{"topology.name", "tree"}}), "");
  for (const char* mode : {"ssp", "async"}) {
    EXPECT_EQ(
        said({{"sync.mode", mode}}),
        std::string("sync.mode = ") + mode +
            ": server.aggregator = median compares the updates of a round with each other, and here each "
            "changes the model by itself; use sync.mode = bsp or buffered, or server.aggregator = mean");
  }
  EXPECT_THAT(said({{"topology.name", "tree"}, {"topology.tree.sync", "async"}}),
              ::testing::StartsWith("topology.tree.sync = async: server.aggregator = median compares"));
  for (const char* peers : {"ring", "gossip", "all_to_all"}) {
    EXPECT_THAT(said({{"topology.name", peers}}),
                HasSubstr("use server.aggregator = mean, or use topology.name = parameter_server"));
  }
  EXPECT_THAT(said({{"privacy.mechanism", "gaussian"},
                    {"privacy.clip_norm", "1"},
                    {"privacy.noise_multiplier", "1"},
                    {"privacy.placement", "central"}}),
              HasSubstr("the noise is for a sum; use server.aggregator = mean"));
  EXPECT_THAT(said({{"server.weighting", "examples"}}),
              HasSubstr("server.aggregator = median means server.weighting = uniform"));
  EXPECT_THAT(said({{"server.aggregator", "krum"}, {"cohort.size", "6"}}),
              ::testing::AllOf(HasSubstr("server.aggregator = krum: needs 7 updates in a round"),
                             HasSubstr("has 6 here"),
                             HasSubstr("use cohort.size = 7, server.krum.bad_clients = 1 or "),
                             HasSubstr("server.aggregator = median, trimmed_mean")));
  EXPECT_EQ(said({{"server.aggregator", "krum"}, {"cohort.size", "7"}}), "");
  EXPECT_THAT(said({{"server.aggregator", "krum"}, {"server.shards", "2"}}),
              HasSubstr("server.aggregator = krum looks at an update as a whole"));
  EXPECT_THAT(said({{"server.neighbour_mixing", "1"}, {"server.shards", "2"}}),
              HasSubstr("server.neighbour_mixing = 1 looks at an update as a whole"));
  EXPECT_THAT(said({{"server.neighbour_mixing", "1"}, {"server.aggregator", "mean"}}),
              HasSubstr("use server.aggregator = median"));
}

TEST(Attacks, AreRefusedWhereTheyHaveNoPlace) {
  const auto said = [](const Keys& keys, RunsIn place = RunsIn::simulation) {
    return resolved(Keys{{"attack.name", "alie"}, {"attack.clients", "3"}} + keys, place);
  };
  EXPECT_EQ(said({}), "");
  EXPECT_EQ(said({}, RunsIn::mpi), "");
  EXPECT_THAT(said({}, RunsIn::zmq), HasSubstr("use attack.name = sign_flip"));
  EXPECT_EQ(said({{"attack.name", "sign_flip"}}, RunsIn::zmq), "");
  EXPECT_THAT(said({{"attack.name", "none"}}), HasSubstr("attack.clients = 3: only used with attack.name"));
  EXPECT_THAT(said({{"data.clients", "2"}}), HasSubstr("expected at most data.clients = 2"));
  EXPECT_THAT(said({{"algorithm.name", "easgd"}}), HasSubstr("use attack.name = sign_flip"));
  EXPECT_THAT(said({{"algorithm.name", "sync_sgd"}, {"topology.name", "ring"}}),
              HasSubstr("use algorithm.name = local_sgd"));
  const Keys noise{{"privacy.mechanism", "gaussian"},
                   {"privacy.clip_norm", "1"},
                   {"privacy.noise_multiplier", "1"},
                   {"privacy.placement", "client"}};
  EXPECT_THAT(said(noise), HasSubstr("for which no noise is counted"));
  EXPECT_EQ(said(noise + Keys{{"attack.name", "sign_flip"}}), "");
}

// The table and the configuration agree about every triple, in every place. (With a server an algorithm says
// itself what it presets, in words of its own.)
TEST(CombinationsOfEveryAlgorithm, AreAcceptedOrRefusedAsTheTableSays) {
  int accepted = 0, refused = 0;
  for (const std::string& topology : topologies().names()) {
    for (const std::string& mode : sync_policies().names()) {
      for (const std::string& algorithm : algorithms().names()) {
        for (const RunsIn place : {RunsIn::simulation, RunsIn::mpi, RunsIn::zmq}) {
          const auto refusal = refusal_of_combination(topology, mode, algorithm, place);
          const std::string said = resolved(
              {{"topology.name", topology}, {"sync.mode", mode}, {"algorithm.name", algorithm}}, place);
          EXPECT_EQ(said.empty(), !refusal) << topology << ' ' << mode << ' ' << algorithm << ": " << said;
          EXPECT_THAT(said, ::testing::Not(HasSubstr("\n")));
          ++(refusal ? refused : accepted);
        }
      }
    }
  }
  EXPECT_GT(accepted, 50);
  EXPECT_GT(refused, 50);
}

}  // namespace
}  // namespace gossamer
