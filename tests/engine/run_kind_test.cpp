#include "core/settings/run_kind.h"

#include <gmock/gmock.h>

#include <map>

#include "engine/settings/configuration.h"

namespace gossamer {
namespace {

struct RunQuestion {
  bool (*predicate)(const Options&);
  const char *setting, *true_for;
};

Options options_choosing(const char* setting, const char* value) {
  Options options(full_schema());
  options.set(setting, value);
  EXPECT_THAT(options.schema().find(setting)->choices, ::testing::Contains(value)) << setting;
  return options;
}

TEST(RunKind, EachPredicateIsTrueForItsValueAlone) {
  const std::vector<RunQuestion> questions{{has_example_noise, "privacy.placement", "example"},
                                           {has_client_noise, "privacy.placement", "client"},
                                           {has_central_noise, "privacy.placement", "central"},
                                           {has_distributed_noise, "privacy.placement", "distributed"},
                                           {uses_bonawitz, "privacy.secure_aggregation", "bonawitz"},
                                           {has_parameter_server, "topology.name", "parameter_server"},
                                           {has_aggregator_tree, "topology.name", "tree"},
                                           {has_reduction_tree, "topology.name", "reduction_tree"},
                                           {is_gossip_run, "topology.name", "gossip"},
                                           {pulls_on_request, "sync.pull", "on_request"},
                                           {evaluates_at_server, "server.evaluate", "server"},
                                           {evaluates_at_clients, "server.evaluate", "clients"},
                                           {never_evaluates, "server.evaluate", "never"}};
  for (const RunQuestion& chosen : questions) {
    const Options options = options_choosing(chosen.setting, chosen.true_for);
    for (const RunQuestion& asked : questions) {
      if (std::string_view(asked.setting) != chosen.setting) continue;
      EXPECT_EQ(asked.predicate(options), &asked == &chosen) << asked.true_for << " for " << chosen.true_for;
    }
  }
}

TEST(RunKind, EveryMechanismIsPrivateAndEverySchemeSecure) {
  EXPECT_TRUE(is_private_run(options_choosing("privacy.mechanism", "gaussian")));
  EXPECT_TRUE(is_private_run(options_choosing("privacy.mechanism", "laplace")));
  EXPECT_TRUE(has_secure_aggregation(options_choosing("privacy.secure_aggregation", "two_servers")));
  for (const Options& plain : {Options(full_schema()), Options(std::make_shared<OptionSchema>())}) {
    EXPECT_FALSE(is_private_run(plain) || has_noise_placement(plain) || has_secure_aggregation(plain));
    EXPECT_FALSE(has_update_compressor(plain));
    EXPECT_TRUE(has_parameter_server(plain) && evaluates_at_server(plain));
  }
}

TEST(RunKind, EachUpdateMethodIsTheCompressorOfItsName) {
  using enum UpdateMethod;
  const std::map<UpdateMethod, const char*> names{
      {none, "none"},         {automatic, "auto"},    {fp16, "fp16"},
      {bf16, "bf16"},         {int8, "int8"},         {one_bit, "one_bit"},
      {terngrad, "terngrad"}, {qsgd, "qsgd"},         {top_k, "top_k"},
      {dgc, "dgc"},           {adacomp, "adacomp"},   {esgd, "esgd"},
      {wangni, "wangni"},     {random_k, "random_k"}, {random_mask, "random_mask"},
      {sketched, "sketched"}, {eden, "eden"},         {low_rank, "low_rank"},
      {powersgd, "powersgd"}};
  ASSERT_EQ(names.size(), kUpdateMethodNames.size());
  for (const auto& [method, name] : names) {
    const Options options = options_choosing("compression.up", name);
    EXPECT_TRUE(compresses_with(options, method)) << name;
    EXPECT_EQ(compresses_with(options, dgc, top_k), method == dgc || method == top_k) << name;
  }
}

}  // namespace
}  // namespace gossamer
