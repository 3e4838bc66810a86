#include "engine/rules/table/feature_list.h"

namespace gossamer::table {

namespace {

ExampleSettings example_of_noise(const char* placement) {
  return {{"privacy.mechanism", "gaussian"},
          {"privacy.placement", placement},
          {"privacy.clip_norm", "1"},
          {"privacy.noise_multiplier", "1"}};
}

}  // namespace

void add_privacy_features(FeatureList& t) {
  const char* const placement = "privacy.placement";
  const Condition noise = has_noise_mechanism();
  const std::string per_example = "privacy.placement = example";
  t.topic = "Differential privacy";
  t.feature("no_privacy", !noise);
  t.exclude("data.split", "content", "only used with noise; here {}");

  t.feature("client_privacy", setting_is(placement, "client") && noise, example_of_noise("client"));

  ExampleSettings with_lots = example_of_noise("example");
  with_lots.insert(with_lots.end(), {{"privacy.sampling_rate", "1"}, {"privacy.lot_size", "1"}});
  t.feature("example_privacy", setting_is(placement, "example") && noise, with_lots);

  t.feature("central_privacy", setting_is(placement, "central") && noise, example_of_noise("central"));
  t.require("topology.name", "parameter_server", "with {} one server bounds every update and adds the noise",
            per_example);
  t.require("sync.mode", modes_and_similar_added("bsp"), "with {} a client must count once in each noisy sum",
            per_example);
  t.require("server.shards", "1", "with {} the server needs an update's whole norm");
  t.require("server.aggregator", linear_aggregators(), "with {} the noise is for a sum");
  t.require("cohort.min_size", "1", "with {} whether a round had so many would be released without noise");
  t.exclude("compression.up", "auto", "with {} its measurements would be released without noise");

  ExampleSettings distributed = example_of_noise("distributed");
  distributed.emplace_back("privacy.secure_aggregation", "bonawitz");
  t.feature("distributed_privacy", setting_is(placement, "distributed") && noise, distributed);
  t.require("topology.name", "parameter_server", "with {} one server adds the masked updates",
            per_example + " with privacy.secure_aggregation = none");
  t.exclude("privacy.secure_aggregation", "none", "with {} one client's noise does not hide its update");
  t.require("privacy.mechanism", "gaussian", "with {} the clients' shares are discrete Gaussians");
  t.require("privacy.accountant", "rdp", "with {} only Renyi divergences are known");

  t.feature("privacy", noise);
  t.require_default("data.shared_fraction", "with {} each example counts for one client");
  t.require("sync.local_steps", "configured", "with {} clients would report gradients without noise");
  t.exclude("algorithm.name", algorithms_with_trait(&AlgorithmTraits::reports_on_tau),
            "with {} clients would report gradients without noise");
  t.exclude("algorithm.name", algorithms_with_trait(&AlgorithmTraits::exchanges_gradients),
            "with {} peers would exchange gradients without noise");
  t.require("cohort.sampler", "uniform poisson turns",
            "needs the clients' losses, which a private run does not release");

  t.feature("private_tree", noise && setting_is("topology.name", "tree"));
  t.require("sync.mode", modes_and_similar_added("bsp"),
            "with {} the releases of asynchronous trees are not counted", kOneServer);
}

void add_secure_sum_features(FeatureList& t) {
  const char* const scheme = "privacy.secure_aggregation";
  const Condition secure = !setting_is(scheme, "none");
  const std::string unsummed = "with {} the root of a tree cannot ask clients";
  t.topic = "Secure aggregation";
  t.feature("plain_sum", !secure);
  t.require_default(
      "privacy.colluding privacy.least_colluding privacy.lost privacy.signed privacy.least_cohort "
      "privacy.sum_bits security.roster security.signing_key",
      "only used with privacy.secure_aggregation = bonawitz or two_servers; here {}");

  t.feature("no_second_server", !setting_is(scheme, "two_servers"));
  t.require_default("security.second_server_key server.second",
                    "only used with privacy.secure_aggregation = two_servers; here {}");

  t.feature("secure_aggregation", secure, {{scheme, "bonawitz"}});
  t.require("topology.name", kServerTopologies, "with {} a server adds the masked updates");
  t.require("server.shards", "1", "with {} one server adds the masked updates");
  t.require("server.aggregator", linear_aggregators(), "with {} the server cannot compare updates");
  t.exclude("privacy.placement", "central", "with {} the server cannot bound each update");
  t.suggest_values("distributed example");
  t.exclude("privacy.clipping", "adaptive",
            "with {} the server cannot read each client's report on its norm");
  t.exclude("algorithm.name", algorithms_with_trait(&AlgorithmTraits::reports_on_tau),
            "with {} the server cannot read each client's report on its steps");
  t.require("cohort.sampler", "uniform poisson turns", "with {} the server learns no client's loss");
  t.require_default("sync.backup_workers", "with {} all who share keys belong to the sum",
                    "a larger cohort with cohort.deadline_s");
  t.require("sync.late", "cancel", "with {} a client at work on an old round holds up the next one's keys");

  t.feature("two_servers", setting_is(scheme, "two_servers"));
  t.require("topology.name", "parameter_server",
            "with {} the second server answers one server once per round",
            "privacy.secure_aggregation = bonawitz");

  t.feature("secure_tree", secure && setting_is("topology.name", "tree"));
  t.require("server.evaluate", "server never", unsummed, kOneServer);
  t.require("data.standardize", "false true", unsummed, "data.mean and data.deviation");
}

}  // namespace gossamer::table
