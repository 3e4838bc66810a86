#include <algorithm>
#include <cmath>

#include "compression/qsgd_schedule.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/notices.h"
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

// Returns the default server.lr of adam, yogi and adagrad in rounds without staleness, and 0 for the others.
double adaptive_server_lr(const Options& options) {
  const std::string& optimizer = options.text("server.optimizer");
  return optimizer == "adagrad" ? 0.1 : optimizer == "adam" || optimizer == "yogi" ? 0.01 : 0;
}

// Returns how many updates make a version of the model.
double updates_per_step(const Options& options) {
  return options.text("sync.mode") == "buffered" ? static_cast<double>(options.integer("sync.buffer")) : 1;
}

// Returns the default server.lr of stale updates: those of all `senders` together make one step of bsp.
// Staleness acts as a momentum (Mitliagkas et al. 2016), so longer steps oscillate or diverge.
std::string stale_server_lr(const Options& options, std::int64_t senders) {
  const double updates = updates_per_step(options), all = static_cast<double>(senders);
  // ssp divides each update by the number of workers itself.
  double rate = kind_of_sync(options) == SyncKind::bounded ? 1 : updates / all;
  if (const double adaptive = adaptive_server_lr(options); adaptive > 0) {
    // These steps are as long as the rate however short the updates are. Adagrad's shrink with the root of
    // their number.
    const double share = std::min(1.0, updates / all);
    rate = adaptive * (options.text("server.optimizer") == "adagrad" ? std::sqrt(share) : share);
  } else if (options.text("server.optimizer") == "momentum") {
    if (senders > 1) rate *= std::max(0.001, 1 - options.real("server.momentum.beta"));
  } else if (options.text("sync.correction") == "mixing") {
    rate = 1;  // each step also takes back what the model has moved since the client began
  }
  return shortest_float(static_cast<float>(std::min(1.0, rate)));
}

// Momentum makes steps 1 / (1 - beta) times as long. Updates of many local steps bear twice the plain length;
// single steps and clipped updates are short.
void fit_server_momentum(Options& options) {
  if (options.text("server.optimizer") != "momentum" || options.text("algorithm.name") == "diloco" ||
      is_update_one_step(options) || is_private_run(options))
    return;
  const double rate = std::clamp(2 * (1 - options.real("server.momentum.beta")), 0.001, 1.0);
  options.set_default("server.lr", shortest_float(static_cast<float>(rate)),
                      "with its momentum, steps are twice as long as plain ones");
}

// Its default rate suits ten workers with batches of ten. More workers are staler, and smaller batches
// noisier.
void fit_dc_asgd_rate(Options& options, std::int64_t workers) {
  if (options.text("algorithm.name") != "dc_asgd") return;
  const auto batch = static_cast<double>(options.integer("client.batch_size"));
  const double share =
      std::min(1.0, 10 / static_cast<double>(workers)) * (batch > 0 ? std::min(1.0, batch / 10) : 1);
  options.set_default("client.lr", shortest_float(static_cast<float>(0.05 * share)),
                      "stale gradients of small batches bear no more");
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

void choose_cohort(Options& options) {
  constexpr double kFewest = 10, kDigits = 1000;
  const char* const key = "cohort.fraction";
  const std::int64_t backups = options.integer("sync.backup_workers"),
                     clients = options.integer("data.clients");
  if (options.integer("cohort.size") != 0) return;
  // A round of fewer clients undoes what the others have taught the model. The epsilon of noisy sums rests
  // on the fraction.
  const double enough = std::min(1.0, std::ceil(kFewest * kDigits / static_cast<double>(clients)) / kDigits);
  if (enough > options.real(key) && !has_central_noise(options) && !has_distributed_noise(options))
    options.set_default(key, shortest(enough), "ten clients per round, or all");
  if (backups > 0 && backups < clients && cohort_size(options) + backups > clients &&
      (options.real(key) == 1 || !options.given(key)) && has_parameter_server(options) &&
      !is_pipelined(options) && !states_need_every_update(options))
    options.fit("cohort.size", std::to_string(clients - backups),
                "all clients train, the backup workers among them");
}

void choose_equal_steps(Options& options) {
  const char* const epochs = "client.local_epochs";
  const bool is_sized = options.chosen(epochs) && options.source(epochs).origin != Origin::guessed;
  if (options.text("sync.mode") == "bsp" && !is_sized && options.integer("client.batch_size") > 0 &&
      (options.integer("sync.backup_workers") > 0 || options.real("cohort.deadline_s") > 0))
    fit_if_accepted(options, "sync.local_steps", "equal", "equal_steps",
                    {Origin::fitted, "the largest client would always be the last"});
}

void stretch_rounds(Options& options, double factor, const Source& source) {
  for (const char* key : {"run.eval_every", "run.rounds", "server.checkpoint_every"}) {
    const bool is_guessed = options.source(key).origin == Origin::guessed && !options.is_stored(key);
    const double rounds =
        std::stod(is_guessed ? options.raw(key) : options.schema().find(key)->default_value);
    const std::string stretched = std::to_string(std::llround(std::ceil(rounds * factor)));
    if (is_guessed || (source.origin == Origin::guessed && !options.given(key))) {
      options.set(key, stretched, source);
    } else {
      options.set_default(key, stretched, source.reason);
    }
  }
}

void count_rounds_in_examples(Options& options, double examples) {
  const bool is_guessed = options.source("run.rounds").origin == Origin::guessed;
  if (examples < 1 || (options.given("run.rounds") && !is_guessed)) return;
  fit_if_accepted(
      options, "sync.total_examples", std::to_string(std::llround(examples)), "rounds_in_examples",
      {is_guessed ? Origin::guessed : Origin::fitted, "so that small clients' updates count in part"});
}

void fit_adaptive_server_lr(Options& options) {
  if (const double rate = adaptive_server_lr(options); rate > 0)
    options.set_default("server.lr", shortest(rate),
                        "the rate of " + options.text("server.optimizer") + ", whose steps have that length");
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
  // A larger buffer would hold several updates that one client has made from the same model.
  const std::int64_t senders = concurrent_senders(options, tree);
  if (options.text("sync.mode") == "buffered" && senders < options.integer("sync.buffer") && tree == nullptr)
    options.set_default("sync.buffer", std::to_string(senders), "the size of the cohort");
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
  if (policy->lockstep()) return fit_server_momentum(options);
  // With constant weights, the model is mostly that of the last few clients.
  if (options.text("sync.correction") == "mixing" && kind_of_sync(options) == SyncKind::single_updates)
    options.set_default("sync.staleness_weight", "polynomial", "as in FedAsync's paper");
  // Only the policy of a user's mode knows its buffer.
  if (kind_of_sync(options) == SyncKind::buffered && options.text("sync.mode") != "buffered") return;
  if (policy->everybody_works()) preset_whole_cohort(options, chosen);
  const std::int64_t senders =
      policy->everybody_works() ? options.integer("data.clients") : concurrent_senders(options, tree);
  fit_dc_asgd_rate(options, senders);
  // An algorithm that sums updates has its own rate, if the user has chosen client.lr for it.
  if (!algorithm.adds_up || !options.given("client.lr") || adaptive_server_lr(options) > 0) {
    if (const std::string rate = stale_server_lr(options, senders);
        rate != options.raw("server.lr") || options.given("server.lr"))
      options.set_default("server.lr", rate, kOneStep);
  }
  const double factor = static_cast<double>(senders) / updates_per_step(options);
  if (!policy->everybody_works() && factor > 1)
    stretch_rounds(options, factor,
                   {Origin::fitted,
                    "a round has only a part of the updates of " + std::to_string(senders) + " clients"});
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
  own.set("sync.staleness_weight", "constant");
  own.set("sync.correction", "none");
  own.set("server.lr", in_lockstep(own) ? "1" : stale_server_lr(own, at_work));
  stretch_schedules(own, node);
  return own;
}

}  // namespace gossamer
