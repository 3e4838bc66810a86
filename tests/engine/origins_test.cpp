#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <regex>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/config_file.h"
#include "engine/defaults/defaults.h"
#include "engine/settings/adoption.h"
#include "engine/settings/given_settings.h"
#include "server/keeper/changed_keys.h"
#include "tests/core/temporary_folder.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::ThrowsMessage;

class Origins : public ::testing::Test {
 protected:
  Options read(const std::string& text, const Flags& flags = {}, ConfigUse use = ConfigUse::run) {
    write_atomically(folder_ / "a.ini", text);
    Options options(full_schema());
    warnings_ = read_settings(options, (folder_ / "a.ini").string(), flags, use);
    return options;
  }
  Options run(const std::string& text, const Flags& flags = {}) {
    Options options = read(text, flags);
    resolve(options, RunsIn::simulation, 100);
    return options;
  }
  std::string file_of(const Flags& flags) { return config_text(run("", flags)); }
  // A folder with a run that can be resumed.
  Flags stored_run(const std::string& config) {
    write_atomically(folder_ / "config.ini", config);
    write_atomically(folder_ / "journal.bin", "");
    return {{"run.out", folder_.path().string()}, {"run.resume", "true"}};
  }

  TemporaryFolder folder_;
  std::vector<std::string> warnings_;
};

std::string replaced(const std::string& text, const char* pattern, const char* by) {
  EXPECT_TRUE(std::regex_search(text, std::regex(pattern))) << pattern;
  return std::regex_replace(text, std::regex(pattern), by);
}

Flags operator+(Flags first, const Flags& more) {
  first.insert(first.end(), more.begin(), more.end());
  return first;
}

Flags with_noise() {
  return {{"privacy.mechanism", "gaussian"},
          {"privacy.placement", "client"},
          {"privacy.clip_norm", "1"},
          {"privacy.target_epsilon", "8"},
          {"run.rounds", "10"}};
}

TEST_F(Origins, AreNamedWithTheirReasons) {
  const Flags flags{{"algorithm.name", "local_sgd"}, {"server.optimizer", "adam"}};
  const Options options = run("", flags);
  EXPECT_EQ(options.source("server.optimizer").origin, Origin::given);
  EXPECT_EQ(options.source("server.lr").origin, Origin::fitted);
  EXPECT_EQ(options.source("client.lr").origin, Origin::by_default);
  EXPECT_THAT(short_config_text(options), HasSubstr("# required cohort.fraction = 1  # by local_sgd\n"));
  EXPECT_EQ(config_text(run(file_of(flags))), file_of(flags));
}

TEST_F(Origins, FlagsFitTheOtherValuesAnew) {
  EXPECT_EQ(run(file_of({}), {{"server.optimizer", "adam"}}).raw("server.lr"), "0.01");
  EXPECT_EQ(run(file_of({{"server.lr", "1"}}), {{"server.optimizer", "adam"}}).raw("server.lr"), "1");
  const std::string file = file_of(with_noise());
  const double noise = run(file).real("privacy.noise_multiplier");
  EXPECT_GT(run(file, {{"run.rounds", "100"}}).real("privacy.noise_multiplier"), noise);
  EXPECT_GT(run(file, {{"privacy.target_epsilon", "2"}}).real("privacy.noise_multiplier"), noise);
}

TEST_F(Origins, AnEditedValueIsGiven) {
  const std::string file = file_of({{"server.optimizer", "adam"}});
  const Flags flags{{"run.seed", "2"}};
  EXPECT_EQ(run(replaced(file, "\nlr = 0.01", "\nlr = 1"), flags).raw("server.lr"), "1");
  EXPECT_EQ(run(replaced(file, "0\\.01", "0.02"), flags).raw("server.lr"), "0.02");  // also in the comments
  EXPECT_EQ(run(replaced(file, "\noptimizer = sgd", "\noptimizer = adam")).raw("client.lr"), "0.001");
  EXPECT_EQ(run(replaced(file, "\noptimizer = adam", "")).raw("server.lr"), "1");
  EXPECT_EQ(run(replaced(file, "\n", "\r\n"), {{"server.optimizer", "sgd"}}).raw("server.lr"), "1");
}

TEST_F(Origins, AFileRepeatsItsRunAfterADefaultHasChanged) {
  auto older_schema = std::make_shared<OptionSchema>();
  const auto schema = full_schema();
  for (OptionSpec spec : schema->specs()) {
    if (spec.key == "client.batch_size") spec.default_value = "7";
    const std::vector<std::string> choosers = spec.choosers;
    if (choosers.empty()) older_schema->add(spec);
    for (const std::string& chooser : choosers) {
      spec.choosers = {chooser};
      older_schema->add(spec);
    }
  }
  Options older(older_schema);
  older.set_input("server.optimizer", "adam");
  resolve(older, RunsIn::simulation, 100);
  older.fit("server.lr", "0.5", "an older rule");
  const std::string file = config_text(older);
  for (const Options& again :
       {run(file, {{"run.threads", "3"}}), run("", stored_run(file) + Flags{{"server.optimizer", "adam"}})})
    EXPECT_EQ(again.raw("client.batch_size") + ' ' + again.raw("server.lr"), "7 0.5");
  EXPECT_EQ(run(file, {{"run.seed", "2"}}).digest(),
            run("", {{"server.optimizer", "adam"}, {"run.seed", "2"}}).digest());
}

TEST_F(Origins, InAnOlderFileAllButDefaultsAreGiven) {
  const Flags adam{{"server.optimizer", "adam"}};
  EXPECT_EQ(run(run("").to_ini(), adam).raw("server.lr"), "0.01");
  EXPECT_EQ(run(run("", {{"server.lr", "0.5"}}).to_ini(), adam).raw("server.lr"), "0.5");
  // The schema's default, which a rule would have replaced.
  EXPECT_EQ(run(run("", adam + Flags{{"server.lr", "1"}}).to_ini(), {{"run.seed", "2"}}).raw("server.lr"),
            "1");
}

TEST_F(Origins, AnOlderFileGivesAPrivateRunNothingThatItMeasured) {
  Options plain = run("", {{"data.missing", "mean"}});
  for (const char* key : {"data.checksum", "data.fill", "data.measured_fill"}) plain.set(key, "4711");
  EXPECT_THAT(config_text(read(plain.to_ini(), with_noise())), Not(HasSubstr("= 4711")));
}

TEST_F(Origins, AResumedRunDerivesNothingAnew) {
  const Options first = run("", with_noise());
  const Flags more = stored_run(config_text(first)) + Flags{{"run.rounds", "50"}};
  EXPECT_EQ(run("", with_noise() + more).digest(), first.digest());
  EXPECT_EQ(run(config_text(first), more).digest(), first.digest());
  // A flag that is left out is taken from the run only if it is of its course. Others get the command
  // refused.
  const Options with_steps = run("", {{"client.local_steps", "3"}});
  EXPECT_EQ(run("", stored_run(config_text(with_steps))).digest(), with_steps.digest());
  const Options with_decay = run("", {{"client.weight_decay", "0.1"}});
  EXPECT_NE(run("", stored_run(config_text(with_decay))).digest(), with_decay.digest());
}

TEST_F(Origins, ACheckpointKnowsItsRunAfterADefaultHasChanged) {
  const char* const key = "client.warmup_rounds";
  const Options first = run("", {{key, "2"}});
  CheckpointWriter writer;
  writer.add_pod(kDigestSection, first.digest());
  writer.add_text(kSettingsSection, identity_text(first));
  const CheckpointReader checkpoint(writer.encode(), "checkpoint");
  Options later = first;
  later.reset(key, "2");
  ASSERT_NE(later.digest(), first.digest());
  EXPECT_TRUE(has_identity_of(later, checkpoint));
  later.reset(key, "3");
  EXPECT_FALSE(has_identity_of(later, checkpoint));
}

TEST_F(Origins, AResumedPipelineAgreesWithShardsThatHaveOnlyItsFlags) {
  const Flags flags{{"pipeline.stages", "2"}, {"server.shards", "2"}};
  Options leader = run("", flags);
  leader.fit("pipeline.cuts", "fc1", "measured");
  EXPECT_EQ(run("", flags + stored_run(config_text(leader))).digest(), run("", flags).digest());
}

TEST_F(Origins, AFlagDropsTheSettingsOfTheMethodThatItReplaces) {
  const Flags top_k{{"compression.up", "top_k"}, {"compression.top_k.density", "0.2"}},
      int8{{"compression.up", "int8"}};
  EXPECT_EQ(run(file_of(top_k), int8).digest(), run("", int8).digest());
  run("", top_k + int8);
  EXPECT_THAT(warnings_,
              ElementsAre("compression.top_k.density = 0.2: dropped, since a flag chooses another method"));
  const Flags contradiction{{"client.momentum", "0.9"}, {"client.optimizer", "adam"}};
  EXPECT_THAT([&] { run("", contradiction); }, ThrowsMessage<ConfigError>(HasSubstr("only used with")));
}

TEST_F(Origins, DefaultsYield) {
  EXPECT_EQ(run("", {{"algorithm.name", "sync_sgd"}}).raw("topology.name"), "ring");
  EXPECT_EQ(run("", {{"algorithm.name", "codistillation"}}).raw("topology.name"), "gossip");
  EXPECT_EQ(run("", {{"sync.local_steps", "adaptive"}}).raw("algorithm.name"), "adaptive_tau");
  EXPECT_EQ(run("", {{"server.aggregator", "krum"}, {"server.krum.bad_clients", "5"}}).raw("cohort.size"),
            "13");
  EXPECT_EQ(run("", {{"pipeline.stages", "2"}, {"compression.up", "int8"}}).raw("topology.name"),
            "parameter_server");
  EXPECT_EQ(run("", {{"algorithm.name", "diloco"}, {"client.momentum", "0.9"}}).raw("client.optimizer"),
            "sgd");
  const Flags late{{"algorithm.name", "diloco"}, {"sync.late", "finish"}};
  EXPECT_EQ(run("", late).digest(), run("", late + Flags{{"client.optimizer_state", "reset"}}).digest());
  const Flags backups{{"algorithm.name", "local_sgd"}, {"sync.backup_workers", "2"}};
  EXPECT_EQ(run(file_of(backups)).raw("cohort.size"), "98");
  const Flags given{{"algorithm.name", "sync_sgd"}, {"topology.name", "parameter_server"}};
  EXPECT_THAT([&] { run("", given); }, ThrowsMessage<ConfigError>(HasSubstr("needs peers")));
}

TEST_F(Origins, OnlyAGivenNumberOfPeersBindsTheRanks) {
  const auto peers = [&](const std::string& text, int ranks) {
    Options options = read(text);
    fit_peers_to_ranks(options, ranks, false);
    resolve(options, RunsIn::mpi, 100);
    return options;
  };
  const std::string of_four = config_text(peers(file_of({{"topology.name", "ring"}}), 4));
  EXPECT_EQ(run(of_four, {{"run.seed", "2"}}).raw("data.clients"), "4");
  EXPECT_EQ(peers(of_four, 3).raw("data.clients"), "3");
  EXPECT_EQ(peers(file_of({{"topology.name", "ring"}, {"data.clients", "5"}}), 3).raw("data.clients"), "5");
}

TEST_F(Origins, ASiteWithAnEarlierRunsFileAdoptsAllButItsPrivacy) {
  const ParameterLayout layout({{"weight", {2}, 0, 2, TensorRole::parameter}});
  const auto adopted = [&](const std::string& file, const Flags& of_server) {
    const RunDescription server = describe_run(run(file, of_server), layout, 1000);
    return adopt_run_settings(read(file, {}, ConfigUse::site), server);
  };
  EXPECT_EQ(adopted(file_of({}), {{"server.optimizer", "adam"}}).raw("server.lr"), "0.01");
  const Flags other_rate{{"client.lr", "0.3"}}, fewer_rounds{{"run.rounds", "2"}};
  EXPECT_THAT(
      [&] {
        adopted(file_of({{"client.lr", "0.2"}}), other_rate);
      },
      ThrowsMessage<ConfigError>(HasSubstr("client.lr = 0.2 here")));
  EXPECT_THAT(
      [&] {
        adopted(file_of(with_noise() + Flags{{"cohort.fraction", "1"}}), fewer_rounds);
      },
      ThrowsMessage<ConfigError>(HasSubstr("a site enforces its privacy")));
}

}  // namespace
}  // namespace gossamer
