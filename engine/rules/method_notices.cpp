#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "compression/compressor.h"
#include "compression/density.h"
#include "core/cohort/cohort_size.h"
#include "core/logging.h"
#include "core/metrics/measures.h"
#include "core/notes/search_report.h"
#include "core/settings/added_methods.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "engine/defaults/defaults.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/rules/notices.h"
#include "server/aggregators/aggregator.h"

namespace gossamer {
namespace {

// Warns if a round has too few updates for a robust aggregator, or more bad ones than it is set to tolerate.
void warn_of_weak_robust_aggregator(const Options& options) {
  const std::string& name = options.text("server.aggregator");
  const std::int64_t at_once =
      options.text("sync.mode") == "buffered" ? options.integer("sync.buffer") : cohort_size(options);
  if (aggregators().make(options)->traits().whole_rounds && at_once < 3)
    log_warning("server.aggregator = " + name + ": withstands no bad client in rounds of " +
                std::to_string(at_once) + (at_once == 1 ? " update" : " updates") + "; use larger cohorts");
  if (options.text("attack.name") == "none") return;
  const auto cohort = static_cast<double>(cohort_size(options));
  const double bad = cohort * static_cast<double>(options.integer("attack.clients")) /
                     static_cast<double>(options.integer("data.clients"));
  const auto check = [&](const std::string& key, double withstood) {
    constexpr double kRounding = 1e-9;
    if (withstood + kRounding < bad)
      log_warning(key + " = " + options.raw(key) + ": too low for the " + std::to_string(std::llround(bad)) +
                  " bad updates that a round has with attack.clients = " + options.raw("attack.clients"));
  };
  if (name == "krum" || name == "multi_krum") {
    const std::string key = "server." + name + ".bad_clients";
    check(key, static_cast<double>(options.integer(key)));
  }
  if (name == "trimmed_mean") {
    const double share = options.real("server.trimmed_mean.share");
    check("server.trimmed_mean.share", share > 0 ? std::max(1.0, cohort * share) : 0);
  }
  if (const std::int64_t mixing = options.integer("server.neighbour_mixing"); mixing > 0)
    check("server.neighbour_mixing", static_cast<double>(mixing));
}

// Warns if the cosine schedule was fixed for a shorter run, so that the last rounds have a rate of 0.
void warn_of_short_cosine_schedule(const Options& options) {
  if (options.text("client.lr_schedule") != "cosine" || options.real("client.lr_schedule.cosine.final") > 0)
    return;
  const std::int64_t last = options.integer("client.warmup_rounds") +
                            std::max(options.integer("client.lr_schedule.cosine.rounds"),
                                     options.integer("client.lr_schedule.cosine.later_rounds"));
  if (last >= options.integer("run.rounds")) return;
  log_warning(setting_with_value(options, "client.lr_schedule.cosine.rounds") +
              ": the learning rate is 0 after round " + std::to_string(last) + " of " +
              options.raw("run.rounds") + "; give more rounds, or client.lr_schedule.cosine.final above 0");
}

// Returns the settings that may keep a run from learning, the likeliest first.
std::vector<std::string> suspect_settings(const Options& options, Round rounds) {
  constexpr Round kFewRounds = 10;
  std::vector<std::string> keys;
  const auto suspect = [&](const char* key, bool likely) {
    if (likely && !std::ranges::contains(keys, key)) keys.emplace_back(key);
  };
  const bool is_private = is_private_run(options);
  suspect("server.aggregator", options.text("attack.name") != "none");
  suspect("privacy.target_epsilon", is_private && options.changed("privacy.target_epsilon"));
  suspect("privacy.noise_multiplier", is_private && !options.changed("privacy.target_epsilon"));
  suspect("privacy.clip_norm", is_private);
  const bool adds_up = options.text("algorithm.name") == "downpour" && options.real("server.lr") >= 1;
  suspect("server.lr", adds_up);
  const bool is_round_one_update = kind_of_sync(options) == SyncKind::single_updates;
  suspect("run.rounds", is_round_one_update && rounds < kFewRounds * cohort_size(options));
  // The server's steps decide whether stale updates diverge.
  suspect("server.lr", !in_lockstep(options) && options.chosen("server.lr"));
  suspect("server.optimizer", !in_lockstep(options) && options.text("server.optimizer") != "sgd");
  suspect("client.lr", options.changed("client.lr") || options.text("client.optimizer") != "sgd");
  suspect("algorithm.eamsgd.momentum", options.text("algorithm.name") == "eamsgd");
  suspect("client.momentum", options.real("client.momentum") > 0);
  suspect("server.lr", options.changed("server.lr"));
  suspect("compression.up", has_update_compressor(options));
  suspect("compression.down", options.text("compression.down") != "none");
  suspect("run.rounds", rounds < kFewRounds);
  suspect(has_line_search(options) ? "run.rounds" : "client.lr", true);
  return keys;
}

// Returns whether accuracy is near chance. The margin is for unequal classes: MNIST's commonest has 11.35%.
bool is_at_chance(double accuracy, std::int64_t classes) {
  if (classes < 2) return false;
  const double chance = 1 / static_cast<double>(classes);
  return accuracy <= chance + std::min(0.2 * chance, 0.03);
}

// Describes a loss far above ln(classes), that of guessing. A useful but overconfident model stays nearer.
std::optional<std::string> excessive_loss(const Options& options, const Measures& measures,
                                          std::int64_t classes) {
  constexpr double kExcessive = 3;
  const std::string& kind = options.text("model.loss");
  const bool is_binary = kind == "binary_cross_entropy";
  if (!is_binary && (classes < 2 || (kind != "cross_entropy" && kind != "nll"))) return std::nullopt;
  const double loss = measures.loss.value_or(0);
  const double guessing = std::log(is_binary ? 2 : static_cast<double>(classes));
  if (loss < kExcessive * guessing) return std::nullopt;
  const auto rounded = [](double value) { return shortest(std::round(value * 10) / 10); };
  return "a test loss of " + rounded(loss) + " is far above the " + rounded(guessing) + " of guessing";
}

std::string percent_text(double share) { return shortest(std::round(share * 1000) / 10) + '%'; }

// Warns if the run loses its momentum because optimizers are reset each round. That default suits only
// clients that train rarely and for many steps.
void warn_of_optimizer_resets(const Options& options) {
  if (options.given("client.optimizer_state") || !has_momentum(options) || keeps_momentum(options)) return;
  if (has_own_loop(options) || !is_update_one_step(options)) return;
  if (options.text("client.optimizer") == "sgd" && asks_for_momentum_correction(options))
    return log_warning(setting_with_value(options, "client.momentum") + ": not used, since " +
                       setting_with_value(options, "compression.momentum") +
                       " takes its place in rounds of one step");
  const bool may_keep = may_keep_momentum(options) && options.text("split.cut").empty() &&
                        (in_lockstep(options) || options.integer("pipeline.stages") == 1);
  log_warning(
      std::string(
          "client.optimizer_state: not set, so momentum and Adam's moments begin at zero in each round, "
          "which has only one step; give ") +
      (may_keep ? "keep or reset" : "more client.local_steps, or reset"));
}

void warn_of_settings_left_to_loop(const Options& options) {
  if (!is_added(options, "algorithm.name")) return;
  for (const std::string& key : settings_left_to_loop()) {
    if (options.changed(key))
      log_warning(setting_with_value(options, key) +
                  ": has no effect unless the loop reads it from work.options");
  }
}

// Warns of given settings that have no effect. Values other than their defaults were refused earlier.
void warn_of_ineffective_settings(const Options& options) {
  for (const std::string& line : unused_setting_warnings(options)) log_warning(line);
  if (options.changed("cohort.size") && options.chosen("cohort.fraction") &&
      options.real("cohort.fraction") < 1)
    log_warning(setting_with_value(options, "cohort.fraction") + ": not used, since " +
                setting_with_value(options, "cohort.size") + " is given too");
  if (has_line_search(options) && options.chosen("client.lr"))
    log_warning(setting_with_value(options, "client.lr") + ": not used, since " +
                setting_with_value(options, "algorithm.name") + " finds its own steps");
}

void warn_that_wait_skips_lost_sites(const Options& options) {
  if (options.given("cohort.wait_s") && options.real("cohort.wait_s") > 0 &&
      !options.given("cohort.wait_for") && options.integer("data.clients") > 1 &&
      waits_for_lost_sites(options))
    log_warning(setting_with_value(options, "cohort.wait_s") +
                ": the run goes on without a lost site while another is left; to wait for every site, add "
                "cohort.wait_for = each");
}

void warn_of_unconverged_search(const Options& options, const RunSummary& summary) {
  // A network has no single optimum that a run could have missed.
  if (!has_line_search(options) || options.text("model.name") != "logistic" ||
      summary.stopped_by == name_of(SearchEnd::converged))
    return;
  log_warning(options.text("algorithm.name") + " has not converged on all clients' data (stopped_by = " +
              summary.stopped_by + "), so the model may differ from that of the pooled rows");
}

}  // namespace

void announce_choices(const Options& options) {
  if (options.chosen("client.local_epochs") && options.integer("client.local_steps") > 0)
    log_warning("client.local_epochs = " + options.raw("client.local_epochs") +
                ": not used, since client.local_steps = " + options.raw("client.local_steps") +
                " decides how long a round is");
  if (options.real("run.target_accuracy") > 0 && never_evaluates(options))
    log_warning("run.target_accuracy = " + options.raw("run.target_accuracy") +
                ": not used, since it is not computed with server.evaluate = never");
  if (options.integer("quantization.warmup_rounds") > options.integer("run.rounds"))
    log_warning(setting_with_value(options, "quantization.warmup_rounds") + ": " +
                setting_with_value(options, "run.rounds") +
                " ends before the ranges for 8 bits are measured");
  if (options.integer("client.warmup_rounds") > options.integer("run.rounds"))
    log_warning(setting_with_value(options, "client.warmup_rounds") + ": " +
                setting_with_value(options, "run.rounds") + " ends before client.lr is reached");
  warn_of_ineffective_settings(options);
  warn_of_optimizer_resets(options);
  warn_of_settings_left_to_loop(options);
  warn_that_wait_skips_lost_sites(options);
  warn_of_weak_robust_aggregator(options);
  warn_of_short_cosine_schedule(options);
  announce_compression(options);
  announce_pruning(options);
  announce_secure_sum(options);
}

void announce_single_batches(Options options, double examples_a_client) {
  const bool is_one_batch =
      examples_a_client > 0 && examples_a_client <= static_cast<double>(options.integer("client.batch_size"));
  const bool has_lots = is_private_run(options) && !is_momentum_secret(options);
  if (!is_one_batch || has_lots || is_update_one_step(options)) return;
  options.set("client.batch_size", "0");
  if (is_update_one_step(options)) warn_of_optimizer_resets(options);
}

void announce_outcome(const Options& options, const RunSummary& summary, std::int64_t classes) {
  if (summary.rounds == 0 || summary.stopped_by == "signal") return;
  warn_of_unconverged_search(options, summary);
  if (!summary.final_test_accuracy) return;
  const Measures measures = measures_of(summary);
  std::vector<std::string> keys = suspect_settings(options, summary.rounds);
  std::string finding;
  if (options.text("model.loss") == "module" &&
      is_at_chance(measures.balanced_accuracy.value_or(1), classes)) {
    if (options.text("run.metric") == "loss") return;
    log_info("the metrics take the module's output for logits; if it has none, give run.metric = loss");
  }
  if (is_at_chance(*summary.final_test_accuracy, classes)) {
    finding = "a test accuracy of " + percent_text(*summary.final_test_accuracy) + " is at chance for " +
              std::to_string(classes) + " classes";
  } else if (measures.balanced_accuracy && is_at_chance(*measures.balanced_accuracy, measures.classes)) {
    finding = "a balanced accuracy of " + percent_text(*measures.balanced_accuracy) + " is at chance for " +
              std::to_string(measures.classes) + " classes: the accuracy of " +
              percent_text(*summary.final_test_accuracy) + " comes from predicting the commonest class";
    constexpr double kUsefulAuc = 0.65;
    if (measures.auc.value_or(0) >= kUsefulAuc)
      return log_warning(finding + "; its AUC is " + shortest(std::round(*measures.auc * 100) / 100) +
                         ", so apply a lower threshold to the probability of a rare class");
    if (!options.changed("client.class_weights") && options.text("model.loss") != "module")
      finding += ", against which client.class_weights = balanced helps";
  } else if (measures.r2 && *measures.r2 <= 0) {
    finding = "an R^2 of 0 or less is no better than predicting the mean";
  } else if (const auto loss = excessive_loss(options, measures, classes)) {
    finding = *loss;
  } else {
    return;
  }
  constexpr std::size_t kMostKeys = 3;
  keys.resize(std::min(keys.size(), kMostKeys));
  for (std::string& key : keys) key = setting_with_value(options, key);
  log_warning(finding + "; the likely cause is " + join_as_prose(keys));
}

const std::vector<std::string>& settings_left_to_loop() {
  static const std::vector<std::string> keys{
      "client.optimizer",      "client.momentum",      "client.nesterov",         "client.weight_decay",
      "client.clip_gradients", "client.class_weights", "client.micro_batch_size", "model.label_smoothing"};
  return keys;
}

}  // namespace gossamer
