#include <algorithm>
#include <cmath>
#include <sstream>
#include <vector>

#include "core/cohort/cohort_size.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/features.h"
#include "engine/rules/forecast.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

// Thresholds for noise_to_signal().
constexpr double kWarnedRatio = 5, kLearningRatio = 2.5, kAmpleRatio = 0.2;

double noise_to_signal(const NoiseForecast& forecast) {
  return std::hypot(forecast.noise, forecast.first_weights);
}

struct ForecastAdvice {
  ExampleSettings settings;
  std::string price{};  // what the change costs in privacy; empty if the guarantee stays
  double ratio = INFINITY;
};

// Returns the changes of settings that might help. Those that keep the privacy guarantee come first.
std::vector<ForecastAdvice> candidate_setting_changes(const Options& options, const ParameterLayout& layout) {
  const PrivacyPlan plan = privacy_plan(options);
  const std::string epsilon = plan.target_epsilon ? "" : "changes epsilon";
  std::vector<ForecastAdvice> changes{{}};
  if (has_update_compressor(options)) changes.push_back({{{"compression.up", "none"}}});
  const std::int64_t clients = options.integer("data.clients"), cohort = cohort_size(options);
  if (cohort < clients) {
    // Grow the cohort at most tenfold, so that a round stays affordable among millions of clients.
    const ExampleSettings::value_type larger =
        options.integer("cohort.size") > 0
            ? std::pair("cohort.size", std::to_string(std::min(clients, 10 * cohort)))
            : std::pair(
                  "cohort.fraction",
                  shortest_float(static_cast<float>(std::min(1.0, 10 * options.real("cohort.fraction")))));
    changes.push_back({{{"cohort.sampler", "poisson"}}, epsilon});
    changes.push_back({{{"cohort.sampler", "turns"}}, epsilon});
    changes.push_back({{larger}, epsilon});
  }
  const auto add_gaussian = [&](ExampleSettings settings, const std::string& price) {
    if (plan.noise != NoiseKind::gaussian) settings.emplace_back("privacy.mechanism", "gaussian");
    if (!settings.empty()) changes.push_back({std::move(settings), price});
  };
  add_gaussian({}, epsilon);
  if (plan.placement == Placement::client)
    add_gaussian({{"privacy.placement", "central"}}, "trusts the server");
  // Do not advise DP-SGD with batch norm or balanced class weights. resolve() would accept that advice, but
  // the trainer refuses it.
  const bool mixes_examples =
      has_running_statistics(layout) || options.text("client.class_weights") == "balanced";
  if (plan.placement != Placement::example && !mixes_examples) {
    ExampleSettings settings{{"privacy.placement", "example"}};
    std::string price = "protects examples, not clients";
    const bool is_loop = options.flag("server.tensors_only");
    if (is_loop || options.flag("data.own")) {
      settings.insert(settings.end(), {{"privacy.sampling_rate", "0.04"}, {"privacy.lot_size", "200"}});
      price += ", and is for about 5,000 examples per client";
    }
    add_gaussian(settings, price + (is_loop ? " and a loop as in docs/private_loops.md" : ""));
  }
  const bool has_multiplier = options.changed("privacy.noise_multiplier");
  const char* const key = has_multiplier ? "privacy.noise_multiplier" : "privacy.target_epsilon";
  for (const double factor : {2, 4, 10}) {
    const auto value = static_cast<float>(options.real(key) * (has_multiplier ? 1 / factor : factor));
    // Advise no multiplier below 0.5 and no epsilon above 16, where the guarantee would mean little.
    if (has_multiplier ? value >= 0.5 : value <= 16)
      changes.push_back({{{key, shortest_float(value)}}, "protects less"});
  }
  return changes;
}

// Adds a privacy.clip_norm or client.lr to the advice if that clearly lowers its noise ratio. No rule or
// accountant depends on these two, so the options need not be resolved again.
void tune_step_length(ForecastAdvice& advice, const Options& options, std::size_t weights) {
  const ForecastAdvice alone = advice;
  const auto consider = [&](const char* key, const char* value) {
    Options tuned = options;
    tuned.set(key, value);
    const double ratio = std::max(noise_to_signal(noise_forecast_of(tuned, weights)), kAmpleRatio);
    if (ratio > 0.7 * alone.ratio || ratio > 0.85 * advice.ratio) return;
    advice = alone;
    advice.settings.emplace_back(key, value);
    advice.ratio = ratio;
  };
  for (const char* norm : {"1", "0.3", "3", "0.1", "10", "0.03"}) consider("privacy.clip_norm", norm);
  for (const char* rate : {"0.1", "0.3", "1", "3"}) consider("client.lr", rate);
}

// Returns the options without the settings of the uplink's compressor, which would be refused without it.
Options without_compressor(Options options) {
  for (const OptionSpec& spec : options.schema().specs()) {
    if (spec.key.starts_with("compression.") && !spec.method.empty() &&
        spec.method != options.text("compression.down"))
      options.unset(spec.key);
  }
  return options;
}

ForecastAdvice best_setting_change(const PlannedRun& run) {
  ForecastAdvice best;
  for (ForecastAdvice& change : candidate_setting_changes(run.resolved, run.layout)) {
    if (best.ratio <= kLearningRatio && change.price != best.price) break;
    const bool drops_compressor = !change.settings.empty() && change.settings[0].first == "compression.up";
    Options options = drops_compressor ? without_compressor(run.given) : run.given;
    try {
      for (const auto& [key, value] : change.settings) options.set(key, value);
      options.set("privacy.accountant", "rdp");  // fast, and never more optimistic
      run.resolve(options);
    } catch (const ConfigError&) {
      continue;
    }
    change.ratio = noise_to_signal(noise_forecast_of(options, run.layout.parameter_count()));
    tune_step_length(change, options, run.layout.parameter_count());
    if (change.ratio < 0.8 * best.ratio) best = change;
  }
  return best;
}

std::string ratio_text(double ratio) {
  if (ratio >= 10) return std::to_string(std::llround(std::min(ratio, 1e15)));
  return shortest(std::ceil(ratio * 10) / 10);
}

// Returns whether a sampling rate is given without a lot size. The default lot size is then no estimate of
// the real one.
bool is_lot_size_unknown(const Options& given) {
  return given.real("privacy.sampling_rate") > 0 && given.real("privacy.lot_size") == 0 &&
         given.integer("client.batch_size") > 0;
}

std::optional<std::string> learning_rate_warning(const Options& options, double factor) {
  if (!(factor >= 5) || std::isinf(factor) || options.changed("model.initial")) return std::nullopt;
  std::ostringstream rate;
  rate.precision(2);
  rate << factor * options.real("client.lr");
  return "client.lr = " + options.raw("client.lr") +
         ": clipped gradients are short, so this private run learns slowly; " +
         (has_users_module(options) ? "unless the module is pretrained, " : "") +
         "use client.lr = " + rate.str() + ", which fits its noise";
}

}  // namespace

std::optional<std::string> forecast_warning(const PlannedRun& run) {
  const Options& options = run.resolved;
  // No forecast for a resumed run, or if personal layers or a split model's edge server learn without noise.
  if (privacy_plan(options).noise_multiplier == 0 || options.integer("run.rounds") == 0 ||
      options.flag("run.resume") || !options.text("model.personal").empty() ||
      !options.text("split.cut").empty() || is_lot_size_unknown(run.given))
    return std::nullopt;
  NoiseForecast forecast = noise_forecast_of(options, run.layout.parameter_count());
  if (options.flag("server.tensors_only") || options.changed("model.initial") || has_users_module(options))
    forecast.first_weights = 0;  // the initial weights may be trained, or zero
  const double ratio = noise_to_signal(forecast);
  if (!(ratio > kWarnedRatio)) return learning_rate_warning(options, forecast.rate_factor);
  const std::string finding =
      std::string("this private run is unlikely to learn: its ") +
      (forecast.noise > forecast.first_weights ? "noise is"
                                               : "steps are so short that its random first weights are") +
      " about " + ratio_text(ratio) + " times the clipped signal of all rounds; ";
  const ForecastAdvice best = best_setting_change(run);
  if (best.settings.empty() || best.ratio > kWarnedRatio)
    return finding + "no single change is enough (docs/privacy_guarantees.md has settings that learn)";
  std::vector<std::string> settings;
  settings.reserve(best.settings.size());
  for (const auto& [key, value] : best.settings) settings.push_back(joined({key, value}, " = "));
  return finding + "use " + join_as_prose(settings, "and") + ", which lowers that to " +
         ratio_text(best.ratio) + (best.price.empty() ? "" : " but " + best.price);
}

void announce_forecast(const PlannedRun& run) {
  if (const auto warning = forecast_warning(run)) log_warning(*warning);
}

}  // namespace gossamer
