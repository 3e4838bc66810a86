#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "client/trainers/rules/algorithm_parts.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"

namespace gossamer {
namespace {

void preset_sync_kind(Options& options, const std::string& mode, const char* algorithm) {
  if (!is_added(options, "sync.mode") || kind_of_sync(options) != kind_of_sync(mode))
    options.preset("sync.mode", mode, algorithm);
}

void preset_plain_steps(Options& options, const std::string& algorithm) {
  options.preset("client.optimizer", "sgd", algorithm);
  options.preset("client.momentum", "0", algorithm);
}

void preset_constant_rate(Options& options, const std::string& algorithm) {
  options.preset("client.lr_schedule", "constant", algorithm);
  options.preset("client.warmup_rounds", "0", algorithm);
}

// A secure sum hides the single sizes, by which these methods would weigh.
void keep_secure_sums_uniform(Options& options, const std::string& algorithm) {
  if (has_secure_aggregation(options))
    options.preset("server.weighting", "uniform", algorithm + " with secure aggregation");
}

void preset_local_steps(Options& options, const std::string& algorithm) {
  options.set_default("client.local_steps", "10", algorithm + " counts steps, not epochs");
  if (options.integer("client.local_steps") < 1) {
    throw ConfigError("client.local_steps = 0: " + algorithm +
                      " exchanges every client.local_steps steps; give 1 or more");
  }
}

// FedSGD (McMahan et al., AISTATS 2017): each client's update is one gradient step on all of its examples.
void preset_fedsgd(Options& options) {
  options.preset("client.local_epochs", "1", "fedsgd");
  options.preset("client.local_steps", "0", "fedsgd");
  options.preset("client.batch_size", "0", "fedsgd");
  if (options.text("client.optimizer") == "sgd")
    options.set_default("client.lr", has_momentum(options) ? "0.1" : "0.3",
                        "a round is one step, and its gradient has little noise");
  if (has_momentum(options))
    fit_if_accepted(options, "client.optimizer_state", "server", "steps_at_server",
                    {Origin::fitted, "the optimizer needs the mean gradient"});
}

void preset_scaffold(Options& options) {
  if (has_noise_placement(options))
    throw ConfigError("privacy.placement = " + options.text("privacy.placement") +
                      ": algorithm.name = scaffold sends control variates, which no noise protects; use "
                      "algorithm.name = fedavg");
  preset_sync_kind(options, "bsp", "scaffold");
  keep_secure_sums_uniform(options, "scaffold");
  // The common variate has to stay the mean of the clients' own.
  options.preset("server.aggregator", "mean", "scaffold");
  preset_plain_steps(options, "scaffold");
}

void preset_fednova(Options& options) {
  if (has_noise_placement(options))
    throw ConfigError("privacy.placement = " + options.text("privacy.placement") +
                      ": algorithm.name = fednova reveals the numbers of examples and steps of each update; "
                      "use algorithm.name = fedavg");
  options.preset("client.optimizer", "sgd", "fednova");
  options.preset("client.optimizer_state", "reset", "fednova");
  options.preset("server.weighting", "examples", "fednova");
  options.preset("server.aggregator", "mean", "fednova");
  if (const char* key = "algorithm.fednova.effective_steps"; !options.given(key))
    options.fit(key, "harmonic", "the mean would stretch small clients' updates many times");
}

void preset_feddyn(Options& options) {
  if (has_noise_placement(options))
    throw ConfigError("privacy.placement = " + options.text("privacy.placement") +
                      ": algorithm.name = feddyn sends sums of earlier updates, which no noise protects; use "
                      "algorithm.name = fedavg");
  preset_sync_kind(options, "bsp", "feddyn");
  keep_secure_sums_uniform(options, "feddyn");
  // The common sum has to stay the mean of the clients' own.
  options.preset("server.aggregator", "mean", "feddyn");
  options.preset("client.optimizer_state", "reset", "feddyn");
  preset_plain_sum(options, "feddyn");
  if (const char* key = "algorithm.feddyn.alpha"; !options.given(key) && options.text("client.optimizer") != "sgd")
    options.fit(key, "0.5", "with a weaker pull, adaptive steps overfit");
}

// Douillard et al.: "DiLoCo: distributed low-communication training of language models", 2023. Workers make
// hundreds of steps between exchanges, with AdamW whose moments they keep; the server applies their mean
// update with Nesterov momentum.
void preset_diloco(Options& options) {
  preset_whole_cohort(options, "diloco");
  keep_secure_sums_uniform(options, "diloco");
  const char* const paper = "as in DiLoCo's paper";
  const bool asks_for_sgd = options.changed("client.momentum") && options.source("client.momentum").origin != Origin::guessed;
  if (!asks_for_sgd) options.set_default("client.optimizer", "adamw", paper);
  if (!options.given("client.optimizer_state") && !may_keep_momentum(options))
    options.fit("client.optimizer_state", "reset", "these clients cannot keep it");
  for (const auto& [key, value] : {std::pair{"client.lr", "0.0004"},
                                   {"client.weight_decay", "0.1"},
                                   {"client.optimizer_state", "keep"},
                                   {"client.local_steps", "500"},
                                   {"server.optimizer", "momentum"},
                                   {"server.lr", "0.7"},
                                   {"server.momentum.nesterov", "true"}})
    options.set_default(key, value, paper);
}

// Local SGD (Stich: "Local SGD converges fast and communicates little", ICLR 2019): every worker makes
// client.local_steps steps, then the models are averaged.
void preset_local_sgd(Options& options) {
  preset_whole_cohort(options, "local_sgd");
  preset_local_steps(options, "local_sgd");
  keep_secure_sums_uniform(options, "local_sgd");
}

void preset_elastic(Options& options, const std::string& method) {
  preset_whole_cohort(options, method);
  preset_local_steps(options, method);
  const std::string prefix = "algorithm." + method + '.';
  const double alpha = options.real(prefix + "alpha");
  const double clients = static_cast<double>(options.integer("data.clients"));
  const double beta = alpha > 0 ? alpha * clients : options.real(prefix + "beta");
  if (beta > 1) {
    throw ConfigError(prefix + "alpha = " + shortest(alpha) +
                      ": times data.clients this is above 1, " +
                      "where the centre overshoots; give at most " + shortest(1 / clients));
  }
  const bool async = kind_of_sync(options) == SyncKind::single_updates;
  if (async) {
    options.preset("sync.pull", "on_request", method);
    options.preset("sync.staleness_weight", "constant", method);
    options.preset("sync.correction", "none", method);
  }
  options.preset("server.optimizer", "sgd", method);
  options.preset("server.lr", async ? "1" : shortest(beta), method);
  keep_secure_sums_uniform(options, method);
  if (options.given("client.momentum") && options.real("client.momentum") > 0) {
    const std::string& momentum = options.raw("client.momentum");
    throw ConfigError("client.momentum = " + momentum +
                      ": elastic averaging has a momentum of its own; use " +
                      "client.momentum = 0, and for eamsgd set algorithm.eamsgd.momentum to " + momentum);
  }
  preset_plain_steps(options, method);
}

void preset_easgd(Options& options) { preset_elastic(options, "easgd"); }

void preset_eamsgd(Options& options) {
  preset_elastic(options, "eamsgd");
  // Momentum makes steps 1 / (1 - delta) times as long.
  const double share = std::max(0.001, 1 - options.real("algorithm.eamsgd.momentum"));
  options.set_default("client.lr", std::to_string(0.1 * share), "with its momentum, steps are as long as easgd's");
}

void preset_downpour(Options& options) {
  preset_sync_kind(options, "async", "downpour");
  options.preset("sync.correction", "none", "downpour");
  preset_plain_steps(options, "downpour");
  preset_local_steps(options, "downpour");
}

// FedAsync (Xie, Koyejo, Gupta: "Asynchronous federated optimization", 2019): FedAvg's local work; the server
// mixes each client's model into its own as it comes in, the less the staler it is.
void preset_fedasync(Options& options) {
  preset_sync_kind(options, "async", "fedasync");
  options.preset("sync.correction", "mixing", "fedasync");
  preset_plain_sum(options, "fedasync");
}

// FedBuff (Nguyen, Malik, Zhan, Yousefpour, Rabbat, Malek, Huba: "Federated learning with buffered
// asynchronous aggregation", AISTATS 2022): FedAvg's local work; the mean of every K updates, each weighted
// by (1 + staleness)^-1/2, makes a new model.
void preset_fedbuff(Options& options) {
  preset_sync_kind(options, "buffered", "fedbuff");
  options.preset("sync.correction", "none", "fedbuff");
  options.set_default("sync.staleness_weight", "polynomial", "as in FedBuff's paper");
}

// DC-ASGD (Zheng, Meng, Wang, Chen, Yu, Ma, Liu: "Asynchronous stochastic gradient descent with delay
// compensation", ICML 2017): one plain step of local work, whose gradient the server takes to where the model
// is by then.
void preset_dc_asgd(Options& options) {
  preset_sync_kind(options, "async", "dc_asgd");
  options.preset("sync.correction", "delay_compensation", "dc_asgd");
  options.preset("sync.staleness_weight", "constant", "dc_asgd");
  preset_plain_steps(options, "dc_asgd");
  preset_constant_rate(options, "dc_asgd");  // by which the server takes the gradient from an update
  preset_plain_sum(options, "dc_asgd");
  options.preset("client.local_steps", "1", "dc_asgd");
  options.set_default("client.lr", "0.05", "stale gradients of small batches bear no more");
}

void preset_adaptive_tau(Options& options) {
  preset_whole_cohort(options, "adaptive_tau");
  preset_sync_kind(options, "bsp", "adaptive_tau");
  options.preset("sync.local_steps", "adaptive", "adaptive_tau");
  preset_plain_steps(options, "adaptive_tau");
  preset_constant_rate(options, "adaptive_tau");
  preset_plain_sum(options, "adaptive_tau");
  // What a step is planned to be, before the server says how many there are.
  options.preset("client.local_steps", "1", "adaptive_tau");
}

void preset_sync_sgd(Options& options) {
  preset_whole_cohort(options, "sync_sgd");
  // Pipelines do not agree on the steps of an epoch.
  if (options.schema().find("pipeline.stages") != nullptr && options.integer("pipeline.stages") > 1) {
    preset_local_steps(options, "sync_sgd");
  } else if (!options.given("client.local_epochs")) {
    options.set_default("client.local_steps", "10", "sync_sgd counts steps, unless client.local_epochs is given");
  }
  if (options.text("server.weighting") == "uniform")
    options.set_default("algorithm.sync_sgd.batches", "equal", "server.weighting = uniform");
  // A round ends when models are evaluated, which does not concern the optimizer.
  options.preset("client.optimizer_state", "keep", "sync_sgd");
  options.preset("compression.down", "none", "sync_sgd");  // models do not travel
}

void preset_codistillation(Options& options) {
  const std::string& loss = options.text("model.loss");
  if (loss != "cross_entropy" && loss != "nll")
    throw ConfigError("model.loss = " + loss +
                      ": algorithm.name = codistillation compares probabilities of classes; use "
                      "model.loss = cross_entropy or nll");
  if (has_example_noise(options))
    throw ConfigError(
        "privacy.placement = example: algorithm.name = codistillation has a loss whose gradients are not "
        "clipped for single examples; use algorithm.name = fedavg");
  if (is_gossip_run(options))
    options.preset("topology.gossip.method", "codistillation", "algorithm.name = codistillation");
}

void preset_line_search(Options& options) {
  const std::string name = options.text("algorithm.name");
  if (options.integer("client.batch_size") == 0 || !options.given("client.batch_size"))
    options.preset("client.batch_size", "0", name);
  check_line_search(options);
  preset_whole_cohort(options, name);
  // No outlier filter: at the minimum the gradients cancel, and a small site's may be far longer than others.
  if (options.schema().find("server.outlier_factor") != nullptr) options.preset("server.outlier_factor", "0", name);
}

}  // namespace

void preset_whole_cohort(Options& options, const std::string& method) {
  const std::int64_t size = options.integer("cohort.size");
  const std::int64_t clients = options.integer("data.clients");
  const std::int64_t backups = size != 0 && has_parameter_server(options) ? options.integer("sync.backup_workers") : 0;
  if (size != 0 && size != clients && size != clients - backups) {
    throw ConfigError("cohort.size = " + std::to_string(size) + ": " + method +
                      " trains all clients in every round; leave it out, or give data.clients = " +
                      std::to_string(clients));
  }
  options.preset("cohort.fraction", "1", method);
}

void preset_plain_sum(Options& options, const std::string& method) {
  options.preset("server.optimizer", "sgd", method);
  options.preset("server.lr", "1", method);
}

void preset_algorithm(Options& options) {
  static const std::map<std::string_view, void (*)(Options&)> presets{
      {"adaptive_tau", preset_adaptive_tau}, {"codistillation", preset_codistillation},
      {"conjugate_gradient", preset_line_search}, {"dc_asgd", preset_dc_asgd}, {"diloco", preset_diloco},
      {"downpour", preset_downpour}, {"eamsgd", preset_eamsgd}, {"easgd", preset_easgd}, {"fedasync", preset_fedasync},
      {"fedbuff", preset_fedbuff}, {"feddyn", preset_feddyn}, {"fednova", preset_fednova}, {"fedsgd", preset_fedsgd},
      {"lbfgs", preset_line_search}, {"local_sgd", preset_local_sgd}, {"scaffold", preset_scaffold},
      {"sync_sgd", preset_sync_sgd}};
  if (const auto found = presets.find(options.text("algorithm.name")); found != presets.end()) found->second(options);
}

}  // namespace gossamer
