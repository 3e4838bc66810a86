#include <algorithm>
#include <cmath>

#include "compression/qsgd_schedule.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "pipeline/plan.h"
#include "privacy/secure_sum/settings.h"
#include "server/sync/sync_policy.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {
namespace {

// A run goes on for as long as the root says.
constexpr std::int64_t kEndless = std::int64_t{1} << 40;

constexpr const char* kOneStep = "a cohort's updates together make one step";

// Returns how many clients the server has training at a time, or in a tree the number of the root's children.
std::int64_t concurrent_senders(const Options& options, const TreePlan* tree) {
  return tree != nullptr ? tree->root().children : cohort_size(options);
}

// Returns the rate of a single update, without which a cohort's updates would add up to many times their
// mean.
double share_of_one(std::int64_t senders) { return 1 / static_cast<double>(senders); }

// Returns the default server.lr of adam, yogi and adagrad in rounds without staleness, and 0 for the others.
double adaptive_server_lr(const Options& options) {
  const std::string& optimizer = options.text("server.optimizer");
  return optimizer == "adagrad" ? 0.1 : optimizer == "adam" || optimizer == "yogi" ? 0.03 : 0;
}

// Momentum makes steps 1 / (1 - beta) times as long, which stale updates do not bear. So lowers the `rate`
// that would suit sgd by that factor. Returns false for any other optimizer, or if no update can be stale.
bool fit_momentum_server_lr(Options& options, double rate, std::int64_t senders) {
  if (options.text("server.optimizer") != "momentum" || senders < 2) return false;
  const double share = std::max(0.001, 1 - options.real("server.momentum.beta"));
  options.set_default("server.lr", shortest_float(static_cast<float>(std::min(1.0, rate * share))),
                      "stale updates do not bear the longer steps of momentum");
  return true;
}

// Staleness acts as a momentum (Mitliagkas et al. 2016), so full steps of small buffers oscillate or diverge.
// Mixing has its own rate.
void fit_buffered_server_lr(Options& options, std::int64_t senders) {
  if (senders < 2 || options.text("sync.correction") == "mixing") return;
  const auto buffer = static_cast<double>(options.integer("sync.buffer"));
  const auto cohort = static_cast<double>(senders);
  // The rate under async, times the root of the buffer, as Adam's rate grows with the root of a batch.
  if (const double rate = adaptive_server_lr(options); rate > 0)
    return options.set_default(
        "server.lr", shortest_float(static_cast<float>(rate * std::min(1.0, std::sqrt(buffer) / cohort))),
        "the rate of " + options.text("server.optimizer") + ", for the buffer's share of the cohort");
  if (fit_momentum_server_lr(options, buffer / cohort, senders)) return;
  if (buffer < cohort && options.text("server.optimizer") == "sgd")
    options.set_default("server.lr", std::to_string(buffer / cohort), kOneStep);
}

void fit_to_single_updates(Options& options, const AlgorithmTraits& algorithm, std::int64_t cohort) {
  // Mixing has its own rate, and so has an algorithm that sums updates, if the user has chosen client.lr for
  // it.
  const bool adds_up = algorithm.adds_up && options.given("client.lr");
  if (!fit_adaptive_server_lr(options, cohort) && options.text("sync.correction") == "none" && !adds_up &&
      !fit_momentum_server_lr(options, share_of_one(cohort), cohort))
    options.set_default("server.lr", std::to_string(share_of_one(cohort)), kOneStep);
  for (const char* key : {"run.eval_every", "run.rounds", "server.checkpoint_every"}) {
    options.set_default(key, std::to_string(std::stoll(options.schema().find(key)->default_value) * cohort),
                        "a round is a single update, of a cohort of " + std::to_string(cohort));
  }
}

// An aggregator compresses its models by its own rounds, of which each of the root's has many.
void stretch_schedules(Options& own, const TreeNode& node) {
  const double factor = std::pow(static_cast<double>(own.integer("topology.tree.rounds")), node.level);
  if (own.text("compression.down") == "qsgd" && has_qsgd_schedule(own)) stretch_qsgd_schedule(own, factor);
  if (own.text("compression.down") != "dgc") return;
  const char* const key = "compression.dgc.warmup_rounds";
  const double rounds = static_cast<double>(own.integer(key)) * factor;
  own.set(key, std::to_string(std::llround(std::min(rounds, own.schema().find(key)->maximum))));
}

}  // namespace

void shrink_cohort_for_backups(Options& options) {
  const std::int64_t backups = options.integer("sync.backup_workers"),
                     clients = options.integer("data.clients");
  if (backups > 0 && backups < clients && options.real("cohort.fraction") == 1 &&
      options.integer("cohort.size") == 0 && has_parameter_server(options) && !is_pipelined(options) &&
      !states_need_every_update(options))
    options.fit("cohort.size", std::to_string(clients - backups),
                "all clients train, the backup workers among them");
}

bool fit_adaptive_server_lr(Options& options, std::int64_t steps_a_round) {
  const double rate = adaptive_server_lr(options);
  if (rate == 0) return false;
  options.set_default(
      "server.lr", shortest(rate / static_cast<double>(steps_a_round)),
      "the rate of " + options.text("server.optimizer") +
          (steps_a_round > 1 ? ", shared by a cohort's updates" : ", whose steps have that length"));
  return true;
}

void fit_cohort_to_secure_sums(Options& options, const TreePlan* tree) {
  const auto settings = secure_sum::settings_of(options);
  if (!settings) return;
  if (options.integer("cohort.size") == 0 && options.integer("data.clients") <= secure_sum::kMostClients &&
      fault_of_secure_cohorts(options, tree))
    options.set_default("cohort.fraction", "1", "a tenth of the clients is too few for secure aggregation");
  options.set_default("cohort.min_size", std::to_string(settings->least_cohort),
                      "a secure sum of fewer is aborted");
}

void fit_rounds_to_aggregator(Options& options, const TreePlan* tree) {
  const AggregatorTraits traits = aggregators().make(options)->traits();
  if (!traits.whole_rounds) return;
  const std::string chosen = setting_with_value(options, "server.aggregator");
  const std::string fewest = std::to_string(traits.fewest_updates),
                    reason = chosen + " needs that many updates";
  options.preset("server.weighting", "uniform", chosen);
  options.set_default("cohort.min_size", fewest, reason);
  if (tree != nullptr || options.integer("data.clients") < traits.fewest_updates) return;
  if (options.text("sync.mode") == "buffered") {
    if (options.integer("sync.buffer") < traits.fewest_updates)
      options.set_default("sync.buffer", fewest, reason);
  } else if (cohort_size(options) < traits.fewest_updates && !options.given("cohort.fraction")) {
    options.set_default("cohort.size", fewest, reason);
  }
}

void choose_for_sync_mode(Options& options, const AlgorithmTraits& algorithm, const TreePlan* tree) {
  const auto policy = sync_policies().make(options);
  const std::string chosen = setting_with_value(options, "sync.mode");
  if (options.text("sync.local_steps") == "adaptive" && !options.given("client.lr")) {
    const char* const reason = "more local steps than suit linear models at low rates";
    options.set_default("sync.phi", "5e-5", reason);
    options.set_default("sync.budget_s", "30", reason);
  }
  if (policy->lockstep()) return;
  // Each update has the weight 1, since no cohort exists whose examples could normalize it.
  options.preset("server.weighting", "uniform", chosen);
  if (policy->everybody_works()) {
    preset_whole_cohort(options, chosen);
    fit_adaptive_server_lr(options, options.integer("data.clients"));  // each update is a step
    fit_momentum_server_lr(options, 1, options.integer("data.clients"));
    return;
  }
  if (options.text("sync.mode") == "buffered")
    fit_buffered_server_lr(options, concurrent_senders(options, tree));
  if (policy->applies_single_updates())
    fit_to_single_updates(options, algorithm, concurrent_senders(options, tree));
}

Options options_of_node(const Options& options, const TreePlan& plan, const TreeNode& node) {
  Options own = options;
  const std::string mode = tree_sync_mode(options, plan, node);
  own.set("sync.mode", mode);
  own.set("data.clients", std::to_string(node.children));
  if (!node.over_clients) {
    const std::int64_t fewest = aggregators().make(options)->traits().fewest_updates;
    own.set("cohort.min_size", std::to_string(std::min(options.integer("cohort.min_size"), fewest)));
    own.set("devices.straggler_fraction", "0");
    own.set("server.outlier_factor", "0");  // they answer for as many clients and rounds as they like
  }
  if (!node.over_clients || mode == "ssp") own.set("cohort.fraction", "1");
  const std::int64_t at_work = cohort_size(own);
  own.set("sync.buffer", std::to_string(std::min(own.integer("sync.buffer"), at_work)));
  // An aggregator's weight is that of all below it, unless all updates count the same.
  if (!node.over_clients && !aggregators().make(options)->traits().whole_rounds)
    own.set("server.weighting", "examples");
  if (node.level == 0) return own;
  own.set("run.rounds", std::to_string(kEndless));
  own.set("run.target_accuracy", "0");
  own.set("server.optimizer", "sgd");
  own.set("server.centered_clipping.history", "false");  // checkpoints have only the root's state
  own.set("server.lr", mode == "async" ? std::to_string(share_of_one(at_work)) : "1");
  own.set("sync.staleness_weight", "constant");
  own.set("sync.correction", "none");
  stretch_schedules(own, node);
  return own;
}

}  // namespace gossamer
