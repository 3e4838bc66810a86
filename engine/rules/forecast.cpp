#include "engine/rules/forecast.h"

#include <algorithm>
#include <cmath>

#include "compression/trial.h"
#include "core/cohort/cohort_size.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "engine/rules/configuration_checks.h"
#include "privacy/noise_shares.h"
#include "server/run_privacy.h"

namespace gossamer {
namespace {

// Fitted to a logistic model on MNIST (experiments/forecast.py).
constexpr double kMostDirections = 7850;  // a larger model ignores the noise in most directions
constexpr double kAgreement = 0.2;        // norm of the mean of examples' gradients, in clip norms
constexpr double kUsefulDistance = 4;     // beyond this distance, updates cancel or stay below the clip norm
constexpr double kFirstNorm = 1.5;        // norm of random initial weights
constexpr double kSparseness = 3;         // an update's L2 norm over that of a flat one with equal L1 norm
// Models with fewer weights than this, such as those of tables, also learn with far shorter steps.
constexpr std::size_t kFewWeights = 1000;

// Returns the largest number of updates that reach the model in one round.
double most_updates_per_round(const Options& options) {
  const std::string& mode = options.text("sync.mode");
  if (!has_parameter_server(options))
    return static_cast<double>(options.integer("data.clients")) *
           static_cast<double>(counting_plan(options).releases_a_round);
  if (mode == "async") return 1;
  return static_cast<double>(mode == "buffered" ? options.integer("sync.buffer") : cohort_size(options));
}

// Returns the rounds that the budget allows: with a given noise multiplier, the target may end a run early.
double affordable_rounds(const Options& options, const PrivacyPlan& plan) {
  const auto rounds = static_cast<double>(options.integer("run.rounds"));
  if (!plan.target_epsilon || !options.changed("privacy.noise_multiplier")) return rounds;
  const auto steps = steps_for(make_accountants(options), plan.event(), plan.delta, *plan.target_epsilon);
  const auto planned = counting_plan(options).planned * plan.steps;
  return rounds * std::min(1.0, static_cast<double>(steps) / static_cast<double>(planned));
}

// Returns how compression scales the signal (gain) and the clients' noise (norm); 1 with error feedback.
CompressionTrial effect_of_compression(const Options& options, const PrivacyPlan& plan) {
  if (!has_update_compressor(options) || keeps_state(options)) return {};
  const ParameterLayout any_model({{"weight", {1}, 0, 0, TensorRole::parameter}});
  const CompressorTraits traits = up_compressors().make(options, any_model)->traits();
  if (!traits.linear && !traits.unbiased) return {};
  CompressionTrial trial = try_compressor(options, up_compressors(), options.integer("run.rounds"));
  if (traits.unbiased) {
    // An unbiased compressor has gain 1. One trial of a sparse one misses that by chance, and its squared
    // norm is off by the same factor, so correct both.
    trial.norm /= std::sqrt(trial.gain);
    trial.gain = 1;
  }
  // The server clips decoded updates again, and then adds the noise.
  if (plan.placement == Placement::central) return {.gain = trial.gain / std::max(1.0, trial.norm)};
  return trial;
}

// Returns the noise's standard deviation per weight in one step's mean, in clip norms, before compression.
double noise_per_step(const Options& options, const PrivacyPlan& plan) {
  const double updates = most_updates_per_round(options);
  const double deviation = plan.noise_multiplier * (plan.noise == NoiseKind::gaussian ? 1 : std::sqrt(2));
  if (plan.placement == Placement::example) return deviation / plan.nominal_lot / std::sqrt(updates);
  if (plan.placement == Placement::client) return 2 * deviation / std::sqrt(updates);
  if (plan.placement == Placement::central) return deviation / updates;
  const NoiseShares shares = noise_shares(options);
  return deviation / updates * std::sqrt(static_cast<double>(shares.most_clients) / shares.honest);
}

// Returns the L2 norm of the signal in one step's mean, in clip norms.
double signal_per_step(const Options& options, const PrivacyPlan& plan, double weights) {
  if (plan.placement == Placement::example) return kAgreement;
  if (plan.noise == NoiseKind::laplace) return std::min(1.0, kSparseness / std::sqrt(weights));
  if (plan.noise == NoiseKind::gaussian) return 1;
  // Each value that is sent may reach the clip norm, but the sent values share the privacy budget.
  return std::sqrt(weights) / std::max(1.0, options.real("privacy.selective.fraction") * weights);
}

// Returns how far a step of one clip norm moves a classifier's weights, or nothing if the settings do not
// tell. Regressions get nothing, since the scale of their weights is unknown.
std::optional<double> known_step_length(const Options& options, const PrivacyPlan& plan,
                                        std::size_t weights) {
  const auto is = [&](const char* key, auto... values) { return ((options.raw(key) == values) || ...); };
  const bool adds_means = is("algorithm.name", "fedavg", "fedsgd", "fedprox", "local_sgd") &&
                          is("sync.mode", "bsp") && is("server.optimizer", "sgd") &&
                          is("topology.tree.rounds", "1") && is("privacy.total_weight", "0");
  if (!adds_means || plan.adaptive || plan.noise == NoiseKind::pure ||
      !is("model.loss", "cross_entropy", "nll", "binary_cross_entropy"))
    return std::nullopt;
  if (weights < kFewWeights) return std::nullopt;
  const double length = plan.clip_norm * options.real("server.lr");
  if (plan.placement != Placement::example) return length;
  if (options.flag("server.tensors_only") || is_added(options, "algorithm.name") ||
      !is("client.optimizer", "sgd"))
    return std::nullopt;
  return length * options.real("client.lr") / (1 - options.real("client.momentum"));
}

}  // namespace

double step_length_for_noise(const Options& options) {
  // The standard deviation per weight that the noise of all steps should reach. More would hide the weights,
  // and with less the steps are too short to reach them.
  constexpr double kNoisePerWeight = 0.25;
  constexpr double kLongestStep = 2;
  const PrivacyPlan plan = privacy_plan(options);
  const double steps = affordable_rounds(options, plan) * static_cast<double>(plan.steps);
  const double noise = noise_per_step(options, plan) * effect_of_compression(options, plan).norm;
  return std::min(kNoisePerWeight / (noise * std::sqrt(steps)), kLongestStep);
}

NoiseForecast noise_forecast_of(const Options& options, std::size_t weights) {
  const PrivacyPlan plan = privacy_plan(options);
  const double directions = std::min(static_cast<double>(weights), kMostDirections);
  const double steps = affordable_rounds(options, plan) * static_cast<double>(plan.steps);
  const CompressionTrial compression = effect_of_compression(options, plan);
  const double signal = steps * signal_per_step(options, plan, directions) * compression.gain;
  const double noise = noise_per_step(options, plan) * compression.norm;
  NoiseForecast forecast{.noise = noise * std::sqrt(steps * directions) / signal};
  const auto length = known_step_length(options, plan, weights);
  if (!length) return forecast;
  const double reach = signal * *length;
  if (plan.placement != Placement::example) {
    const double update = plan.clip_norm * signal / steps;
    forecast.noise *= std::sqrt((1 + reach / kUsefulDistance) * (1 + update / kUsefulDistance));
  }
  forecast.first_weights = kFirstNorm / reach;
  if (plan.placement == Placement::example && reach < 2 * kUsefulDistance)
    forecast.rate_factor = step_length_for_noise(options) / *length;
  return forecast;
}

}  // namespace gossamer
