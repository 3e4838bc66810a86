#include "engine/settings/adoption.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/agreed_digest.h"
#include "core/settings/key_scope.h"
#include "engine/site/site_privacy.h"
#include "tests/engine/configured.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;

ParameterLayout layout_with(std::int64_t features) {
  return ParameterLayout({{"weight", {2, features}, 0, 0, TensorRole::parameter}});
}

RunDescription described(const GivenKeys& keys) {
  return describe_run(resolved_for(RunsIn::zmq, keys), layout_with(3), 1024);
}

Options joined_site(const GivenKeys& site, const RunDescription& run, std::int64_t features = 3) {
  Options options = adopt_run_settings(configured(site), run);
  resolve(options, RunsIn::zmq);
  check_site_matches_server(options, layout_with(features), run);
  return options;
}

std::string refusal_at_site(const GivenKeys& site, const RunDescription& run, std::int64_t features = 3) {
  try {
    joined_site(site, run, features);
  } catch (const ConfigError& error) {
    return error.what();
  }
  return "";
}

GivenKeys with_noise(const GivenKeys& more = {}) {
  GivenKeys keys{{"privacy.mechanism", "gaussian"},
                 {"privacy.placement", "client"},
                 {"privacy.clip_norm", "1"},
                 {"privacy.target_epsilon", "3"}};
  keys.insert(keys.end(), more.begin(), more.end());
  return keys;
}

TEST(Adoption, GivesASiteTheServersDigestWithAnyMethod) {
  std::vector<GivenKeys> runs{with_noise(),
                              with_noise({{"privacy.placement", "example"}}),
                              {{"sync.mode", "async"}, {"client.lr_schedule", "cosine"}},
                              {{"server.evaluate", "clients"}, {"server.shards", "1"}},
                              {{"server.shards", "2"}}};
  const std::size_t written = runs.size();
  for (const MethodGroup& group : all_methods()) {
    for (const MethodInfo& method : group.methods) {
      if (group.chooser != "attack.name") runs.push_back({{group.chooser, method.name}});
    }
  }
  std::size_t accepted = 0;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    RunDescription run;
    try {
      run = described(runs[i]);
    } catch (const ConfigError& error) {
      ASSERT_GE(i, written) << error.what();
      continue;  // the method needs further keys
    }
    ++accepted;
    EXPECT_EQ(agreed_digest(joined_site({}, run)), run.digest) << ::testing::PrintToString(runs[i]);
    EXPECT_EQ(refusal_at_site(runs[i], run), "") << ::testing::PrintToString(runs[i]);
  }
  EXPECT_GT(accepted, runs.size() * 3 / 4);
}

TEST(Adoption, NamesAContradictionWithBothValues) {
  const RunDescription run = described({{"run.rounds", "7"}, {"client.lr_schedule", "cosine"}});
  EXPECT_EQ(refusal_at_site({{"client.lr", "0.05"}}, run),
            "client.lr = 0.05 here, 0.1 at the server; leave it out");
  EXPECT_THAT(refusal_at_site({{"data.classes", "4"}}, run), HasSubstr("data.classes = 4 here, \"\" at the"));
  EXPECT_THAT(refusal_at_site({}, run, 4),
              HasSubstr("weight [2, 4] F32 here, weight [2, 3] F32 at the server"));
  EXPECT_EQ(joined_site({}, run).integer("run.rounds"), 7);
  EXPECT_EQ(joined_site({{"run.rounds", "9"}}, run).integer("run.rounds"), 9);
  EXPECT_EQ(refusal_at_site({{"client.lr_schedule.cosine.rounds", "0"}}, run), "");
}

// Whoever adds a key to this list has made sure that no code opens or connects to its value.
TEST(Adoption, NoServerNamesAPathOrAnAddressAtASite) {
  const std::set<std::string> travelling{"client.class_weights",
                                         "compression.skip",
                                         "data.categorical",
                                         "data.classes",
                                         "data.client_column",
                                         "data.columns",
                                         "data.deviation",
                                         "data.drop",
                                         "data.fill",
                                         "data.label",
                                         "data.mean",
                                         "data.merge_classes",
                                         "data.offsets",
                                         "model.file_checksum",
                                         "model.mlp.hidden",
                                         "model.personal",
                                         "topology.tree.sync",
                                         "topology.tree.fanout",
                                         "data.inputs",
                                         "model.frozen_checksum",
                                         "distillation.teacher_checksum",
                                         "compression.qsgd.schedule",
                                         "pipeline.cuts",
                                         "pruning.skip",
                                         "run.reduce",
                                         "server.strategy",
                                         "split.cut"};
  auto schema = std::make_shared<OptionSchema>(*full_schema());
  schema->add(text_option("model.cache", "", "a key whose author has not thought of scopes"));
  const Options given(schema);
  const std::string path = ::testing::TempDir() + "named_by_the_server";
  std::set<std::string> adopted, sent;
  for (const OptionSpec& spec : schema->specs()) {
    RunDescription run;
    run.keys[spec.key] = path;
    try {
      if (adopt_run_settings(given, run).raw(spec.key) == path) adopted.insert(spec.key);
    } catch (const ConfigError& error) {
      EXPECT_NE(scope_of(spec), Scope::site) << error.what();
    }
    if (spec.kind != OptionKind::text || !spec.choices.empty()) continue;
    Options server = given;
    if (!spec.choosers.empty()) server.set(spec.choosers.front(), spec.method);
    server.set(spec.key, path);
    if (describe_run(server, layout_with(3), 0).keys[spec.key] == path) sent.insert(spec.key);
  }
  EXPECT_EQ(adopted, travelling);
  EXPECT_EQ(sent, travelling);
}

TEST(Adoption, ComparesAGraphByItsContent) {
  const auto graph = [](const std::string& name, const std::string& edges) {
    const std::string path = ::testing::TempDir() + name;
    write_atomically(path, edges);
    return GivenKeys{{"topology.name", "gossip"}, {"data.clients", "3"}, {"topology.graph", path}};
  };
  const RunDescription run = described(graph("servers_edges", "0 1\n1 2\n"));
  EXPECT_EQ(refusal_at_site(graph("same_edges", "0 1\n1 2\n"), run), "");
  for (const GivenKeys& site : {graph("other_edges", "0 2\n1 2\n"), GivenKeys{}})
    EXPECT_THAT(refusal_at_site(site, run), HasSubstr("give a copy of the server's file"));
}

TEST(SitePrivacy, EveryKeyThatASiteGivesBinds) {
  const Options defaults = configured({});
  std::size_t tried = 0;
  for (const OptionSpec& spec : defaults.schema().specs()) {
    if (!spec.key.starts_with("privacy.") || scope_of(spec) != Scope::shared) continue;
    for (const std::string& value :
         spec.choices.empty() ? std::vector<std::string>{"0.25", "2"} : spec.choices) {
      Options given = defaults;
      try {
        given.set(spec.key, value);
      } catch (const ConfigError&) {
        continue;
      }
      // A smaller delta is more private, and the site's budget judges the epsilon.
      if (value == spec.default_value || spec.key == "privacy.delta" || spec.key == "privacy.target_epsilon")
        continue;
      RunDescription run;
      run.keys = {{"privacy.mechanism", "gaussian"}};
      run.keys[spec.key] = spec.default_value;
      EXPECT_THAT([&] { adopt_run_settings(given, run); },
                  ::testing::ThrowsMessage<ConfigError>(HasSubstr(spec.key + " = " + value + " here, ")));
      ++tried;
    }
  }
  EXPECT_GT(tried, 25U);
}

TEST(SitePrivacy, KeysThatASiteLeavesOutCannotUndoIt) {
  const GivenKeys site{{"privacy.clip_norm", "1"}};
  EXPECT_EQ(refusal_at_site(site, described(with_noise())), "");
  EXPECT_THAT(refusal_at_site({{"privacy.delta", "1e-6"}}, described({})),
              HasSubstr("enforces its privacy settings"));
  const GivenKeys weaker{{"privacy.mechanism", "none"},
                         {"privacy.placement", "central"},
                         {"privacy.noise_multiplier", "0"},
                         {"privacy.delta", "0.5"},
                         {"data.split", "position"}};
  for (const auto& [key, value] : weaker) {
    RunDescription run = described(with_noise());
    run.keys.at(key) = value;
    EXPECT_THAT([&] { adopt_run_settings(configured(site), run); },
                ::testing::ThrowsMessage<ConfigError>(::testing::StartsWith(key)));
    EXPECT_NO_THROW(adopt_run_settings(configured({}), run)) << key;
  }
}

// A plan could tell all clients but one to send zeros.
TEST(SitePrivacy, ASiteRefusesAPlanWhateverItsServerAccepts) {
  for (const GivenKeys& keys : {with_noise(), GivenKeys{{"privacy.secure_aggregation", "bonawitz"}}}) {
    RunDescription run = described(keys);
    run.keys["server.strategy"] = "plan,after_round";
    EXPECT_THAT(refusal_at_site({}, run), HasSubstr("could single out a client"));
  }
}

TEST(SitePrivacy, ResumingIsNoConsentToASplitByPosition) {
  RunDescription run = described(with_noise());
  run.keys.at("data.split") = "position";
  GivenKeys site{{"privacy.clip_norm", "1"}, {"run.resume", "true"}};
  EXPECT_THAT([&] { adopt_run_settings(configured(site), run); },
              ::testing::ThrowsMessage<ConfigError>(::testing::StartsWith("data.split")));
  site.emplace_back("data.split", "position");
  EXPECT_NO_THROW(adopt_run_settings(configured(site), run));
}

TEST(SitePrivacy, ASitesDemandsOnSecureSumsBind) {
  const auto secure = [](GivenKeys more) {
    more.insert(more.end(), {{"privacy.secure_aggregation", "bonawitz"}, {"cohort.size", "10"}});
    return described(more);
  };
  const GivenKeys site{{"privacy.secure_aggregation", "bonawitz"}};
  EXPECT_EQ(refusal_at_site(site, secure({{"privacy.colluding", "0.3"}})), "");
  EXPECT_THAT(refusal_at_site(site, described({})), HasSubstr("bonawitz here, none at the server"));
  EXPECT_THAT(refusal_at_site({{"privacy.least_cohort", "4"}}, described({})),
              HasSubstr("the site enforces that"));
  for (const GivenKeys& as_default :
       {GivenKeys{{"privacy.least_cohort", "3"}}, GivenKeys{{"privacy.lost", "0.25"}}}) {
    EXPECT_THAT(refusal_at_site(as_default, described({})), HasSubstr("the site enforces that"));
    EXPECT_EQ(refusal_at_site({as_default[0], {"privacy.secure_aggregation", "none"}}, described({})), "");
  }
  EXPECT_EQ(joined_site({{"privacy.least_cohort", "8"}}, secure({})).integer("privacy.least_cohort"), 8);
  EXPECT_THAT(refusal_at_site({{"privacy.least_cohort", "9"}}, secure({})), HasSubstr("least_cohort = 9"));
  for (const GivenKeys& weaker :
       {GivenKeys{{"privacy.colluding", "0"}}, GivenKeys{{"privacy.lost", "0.5"}}}) {
    EXPECT_THAT(refusal_at_site(site, secure(weaker)), ::testing::StartsWith(weaker[0].first));
    EXPECT_EQ(refusal_at_site(weaker, secure(weaker)), "");
    EXPECT_EQ(refusal_at_site({}, secure(weaker)), "");
  }
  const RunDescription distributed = secure(with_noise({{"privacy.placement", "distributed"}}));
  EXPECT_THAT(refusal_at_site({{"privacy.clip_norm", "1"}}, distributed), HasSubstr("privacy.placement"));
  EXPECT_THAT(accepted_guarantee(joined_site({{"privacy.placement", "distributed"}}, distributed)),
              ::testing::AllOf(HasSubstr("curious server only"), HasSubstr("the cohort adds together")));
}

TEST(SitePrivacy, SeedsAndAttacksNeedTheSitesConsent) {
  const GivenKeys seed{{"privacy.insecure_seed", "5"}}, attack{{"attack.name", "sign_flip"}};
  EXPECT_THAT(refusal_at_site({}, described(with_noise(seed))), HasSubstr("insecure_seed = -1 here, 5 at"));
  EXPECT_EQ(refusal_at_site(seed, described(with_noise(seed))), "");
  EXPECT_THAT(refusal_at_site({}, described(attack)), HasSubstr("attack.name = none here, sign_flip at"));
  EXPECT_EQ(refusal_at_site(attack, described(attack)), "");
  EXPECT_THAT(refusal_at_site(attack, described({attack[0], {"attack.clients", "9"}})),
              HasSubstr("attack.clients = 1 here, 9 at"));
}

TEST(SitePrivacy, TheAcceptedGuaranteeClaimsNoMoreThanHolds) {
  const auto guarantee = [](const GivenKeys& keys) {
    return accepted_guarantee(resolved_for(RunsIn::zmq, keys));
  };
  EXPECT_THAT(guarantee(with_noise()), HasSubstr("epsilon at most 3 at delta 1e-05 for this client's data"));
  EXPECT_THAT(guarantee(with_noise({{"privacy.placement", "central"}})), HasSubstr("server is trusted"));
  EXPECT_THAT(guarantee(with_noise({{"privacy.target_epsilon", "inf"}, {"privacy.noise_multiplier", "1"}})),
              HasSubstr("without a limit"));
  for (const GivenKeys& keys : {GivenKeys{}, with_noise({{"privacy.insecure_seed", "5"}})})
    EXPECT_THAT(guarantee(keys), HasSubstr("accepted privacy: none"));
}

}  // namespace
}  // namespace gossamer::testing
