#include "core/metrics/followed_metric.h"

#include <cmath>
#include <string_view>

#include "core/error.h"
#include "core/metrics/metric_reductions.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::string_view kTrainingPrefix = "train_", kTestPrefix = "test_";
// Words in a metric's name that tell its direction. The first list wins for a name such as dice_loss.
constexpr std::string_view kLowerIsBetterWords =
    "loss error errors mse rmse mae mape nll perplexity ppl wer cer";
constexpr std::string_view kHigherIsBetterWords =
    "accuracy acc auc auroc auprc precision recall f1 dice iou miou jaccard map r2 bleu rouge psnr ssim "
    "reward";

std::string without_prefix(const std::string& name, std::string_view prefix) {
  return name.starts_with(prefix) ? name.substr(prefix.size()) : name;
}

[[noreturn]] void refuse_setting(const Options& options, const std::string& key, const std::string& why) {
  throw ConfigError(key + " = " + options.raw(key) + ": " + why);
}

void check_summed_metrics(const Options& options, bool is_of_loop) {
  const MetricReductions reductions(options);
  if (!has_secure_aggregation(options)) return;
  const std::string with = "with privacy.secure_aggregation = " + options.text("privacy.secure_aggregation");
  for (const auto& given : reductions.given()) {
    if (!reductions.is_summable(given.first))
      refuse_setting(options, "run.reduce", with + " the server sees only sums; use mean or sum");
  }
  const std::string& name = options.text("run.metric");
  if (!is_of_loop && evaluates_at_clients(options) &&
      (name == "auc" || name == "mean_site_auc" || name == "average_precision" || name == "top5_accuracy"))
    refuse_setting(options, "run.metric",
                   with +
                       " clients send counts and no scores; use run.metric = balanced_accuracy, or "
                       "server.evaluate = server");
}

}  // namespace

const Metric* FollowedMetric::measure() const {
  return is_of_training ? nullptr : find_metric(without_prefix(name, kTestPrefix));
}

const Metric* FollowedMetric::stand_in(const Measures& measures, bool is_of_sites) const {
  const Metric* const known = measure();
  if (known == nullptr || !is_of_sites || measures.classes < 2 || measures.*known->value ||
      (known->name != "auc" && known->name != "average_precision"))
    return nullptr;
  return find_metric(known->name == "auc" && measures.mean_site_auc ? "mean_site_auc" : "loss");
}

std::optional<double> FollowedMetric::value_in(const RoundMetrics& metrics) const {
  if (const Metric* known = measure()) {
    if (known->value == &Measures::accuracy && metrics.measures.r2) return metrics.measures.r2;
    const auto value =
        known->value == &Measures::accuracy ? metrics.test_accuracy : measures_of(metrics).*known->value;
    if (value) return value;
    if (const Metric* other = stand_in(metrics.measures, !metrics.sites.empty()))
      return (measures_of(metrics).*other->value).transform([&](double found) {
        return other->lower_is_better ? -found : found;
      });
  }
  if (is_of_training && without_prefix(name, kTrainingPrefix) == "loss" && !std::isnan(metrics.train_loss))
    return metrics.train_loss;
  const auto* const named = named_in(metrics);
  return named != nullptr ? std::optional(named->second.mean()) : std::nullopt;
}

const NamedMetrics::value_type* FollowedMetric::named_in(const RoundMetrics& metrics) const {
  const NamedMetrics& named = is_of_training ? metrics.named : metrics.test_named;
  for (const std::string& own :
       {name, without_prefix(name, is_of_training ? kTrainingPrefix : kTestPrefix)}) {
    if (const auto found = named.find(own); found != named.end()) return &*found;
  }
  return nullptr;
}

FollowedMetric followed_metric(const Options& options, bool is_of_loop) {
  if (options.schema().find("run.metric") == nullptr) return {};
  FollowedMetric metric{options.text("run.metric")};
  const bool is_of_test = metric.name == "accuracy" || metric.name.starts_with(kTestPrefix);
  metric.is_of_training =
      is_of_loop && (metric.name.starts_with(kTrainingPrefix) || (!is_of_test && never_evaluates(options)));
  if (setting_text_or(options, "run.metric_direction", "auto") == "auto") {
    metric.lower_is_better = has_listed_word(metric.name, kLowerIsBetterWords);
    // Negated names are ambiguous: a higher neg_log_loss is better, but a lower neg_log_likelihood.
    if (has_listed_word(metric.name, "neg negative minus inverse") ||
        (!metric.lower_is_better && !has_listed_word(metric.name, kHigherIsBetterWords)))
      refuse_setting(
          options, "run.metric",
          "the name does not tell which values are better; give run.metric_direction = max or min");
  } else {
    metric.lower_is_better = options.text("run.metric_direction") == "min";
  }
  if (options.schema().find("run.target_metric") != nullptr &&
      std::isfinite(options.real("run.target_metric")))
    metric.target = options.real("run.target_metric");
  return metric;
}

void check_metric_settings(const Options& options, bool is_of_loop) {
  const std::string& name = options.text("run.metric");
  if (!is_of_loop && !is_added(options, "model.name") && find_metric(name) == nullptr)
    refuse_setting(options, "run.metric", "expected one of " + joined(metric_names()));
  check_summed_metrics(options, is_of_loop);
  if (name == "mean_site_auc" && !evaluates_at_clients(options))
    refuse_setting(options, "run.metric", "needs server.evaluate = clients; use run.metric = auc");
  const FollowedMetric metric = followed_metric(options, is_of_loop);
  const bool is_concealed = metric.is_of_training && is_private_run(options);
  if (is_concealed && find_metric(name) == nullptr)
    refuse_setting(options, "run.metric",
                   "the clients of a private run send no metrics; use one of the server's evaluation");
  if (!never_evaluates(options) || (metric.is_of_training && !is_concealed)) return;
  const std::string why =
      " run.metric, which server.evaluate = never does not look at; use server.evaluate = server";
  if (options.integer("run.patience") > 0)
    refuse_setting(options, "run.patience", "waits for a better" + why);
  if (metric.target) refuse_setting(options, "run.target_metric", "is a value of" + why);
}

}  // namespace gossamer
