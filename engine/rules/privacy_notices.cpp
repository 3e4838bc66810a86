#include <unistd.h>
#include <algorithm>
#include <cmath>

#include "core/logging.h"
#include "core/text/text.h"
#include "engine/rules/notices.h"
#include "privacy/noise_shares.h"
#include "privacy/privacy_plan.h"
#include "server/keeper/privacy_limits.h"
#include "server/keeper/run_keeper.h"

namespace gossamer {
namespace {

void announce_noise_shares(const Options& options) {
  const NoiseShares shares = noise_shares(options);
  const double excess = std::sqrt(static_cast<double>(shares.most_clients) / shares.honest);
  log_info("distributed noise: the shares of " + std::to_string(shares.honest) +
           " honest clients give privacy.noise_multiplier, so a full sum has " +
           shortest(std::round(100 * excess) / 100) +
           " times that noise; epsilon holds against the server and the cohort, epsilon_outsiders against "
           "those who see only the models");
  if (shares.hides_cohorts && !accounts_for_client_sampling(options))
    log_warning(
        "cohort.sampler = poisson: with privacy.target_epsilon or cohort.deadline_s the models depend on who "
        "was drawn, so sampling lowers no epsilon; cohort.sampler = uniform needs less noise");
}

}  // namespace

bool is_running_mean(const TensorSpec& tensor) {
  // The names of PyTorch, Keras and Flax.
  return tensor.role == TensorRole::buffer &&
         (tensor.name.ends_with("running_mean") || tensor.name.ends_with("moving_mean") ||
          tensor.name.ends_with(".mean"));
}

bool has_running_statistics(const ParameterLayout& layout) {
  return std::ranges::any_of(layout.tensors(), is_running_mean);
}

std::string unfrozen_batch_norm_text(const TensorSpec& tensor) {
  return "training changes the statistics of its batch norm (" + tensor.name +
         "), which a private run cannot send, so the saved model would not fit them";
}

std::string model_message_prefix(const Options& options) {
  const char* key = options.text("model.file").empty() ? "model.name" : "model.file";
  if (options.flag("server.tensors_only")) key = "model.initial";
  if (options.text(key).empty()) return "the model: ";  // a user's loop has declared the model
  return std::string(key) + " = " + options.text(key) + ": ";
}

void announce_privacy(const Options& options, std::int64_t most_examples) {
  const PrivacyPlan plan = privacy_plan(options);
  if (!plan.is_private()) return;
  const std::int64_t records =
      plan.placement == Placement::example ? most_examples : options.integer("data.clients");
  if (plan.delta * static_cast<double>(records) >= 1)
    log_warning("privacy.delta = " + options.raw("privacy.delta") + ": not below 1 / " +
                std::to_string(records) + (plan.placement == Placement::example ? " examples" : " clients") +
                ", so that publishing one of them whole would count as private; give less");
  if (plan.noise_multiplier == 0) log_warning("privacy.noise_multiplier = 0: no noise, so no privacy");
  if (plan.placement == Placement::distributed && plan.noise_multiplier > 0) announce_noise_shares(options);
  for (const auto& [name, line] : privacy_limits(options)) {
    // These limits are only notes, since no value that the user gave has caused them.
    (name == "records" || name == "states" || name.starts_with("loop_") ? log_info : log_warning)(line);
  }
  if (plan.insecure_seed) {
    const bool terminal = ::isatty(STDERR_FILENO) == 1;
    log_warning(
        std::string(terminal ? "\x1b[31m" : "") +
        "privacy.insecure_seed: anyone who knows the seed can remove the noise. This run protects nobody" +
        (terminal ? "\x1b[0m" : ""));
  }
}

void announce_spent_budget(const Options& options, const RunSummary& summary) {
  if (summary.stopped_by != RunKeeper::kOutOfBudget || summary.rounds >= options.integer("run.rounds"))
    return;
  log_warning("privacy.target_epsilon = " + options.raw("privacy.target_epsilon") + ": spent after " +
              std::to_string(summary.rounds) + " of " + options.raw("run.rounds") +
              " rounds, so the run ends early" +
              (options.flag("run.resume")
                   ? "; a resumed run keeps its noise, and a round that is repeated counts twice"
                   : ""));
}

}  // namespace gossamer
