#include "cli/run/notices.h"

#include <algorithm>
#include <cmath>
#include <format>
#include <stdexcept>

#include "client/trainers/clipping/clipped_gradients.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/metrics/metrics.h"
#include "core/settings/added_methods.h"
#include "core/settings/line_search.h"
#include "engine/rules/notices.h"
#include "privacy/noise/noise.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

// Refuses noise so large that it cannot also hide the rounding to its own grid, which grows with it.
void check_noise_covers_rounding(const Options& options, const PrivacyPlan& plan, std::size_t parameters) {
  try {
    static_cast<void>(gaussian_deviation_for(plan.noise_multiplier, plan.clip_norm, parameters));
  } catch (const std::logic_error&) {
    throw ConfigError("privacy.noise_multiplier = " + options.raw("privacy.noise_multiplier") +
                      ": too much for the floats of a model with " + std::to_string(parameters) +
                      " parameters; give less, or a larger privacy.target_epsilon");
  }
}

std::string from_to_text(double first, double last) {
  return std::format("from {:.3g} to {:.3g}", first, last);
}

}  // namespace

void check_frozen_batch_norm(const Options& options, const Model& model, bool is_new_run) {
  for (const TensorSpec& tensor : model.layout()->tensors()) {
    if (!is_running_mean(tensor) || tensor.personal ||
        std::ranges::contains(model.traits().fixed_buffers, tensor.name))
      continue;
    const std::string fault = model_message_prefix(options) + unfrozen_batch_norm_text(tensor);
    if (!is_new_run) return log_warning(fault);
    throw ConfigError(
        fault + "; take a model without, such as lenet or cnn, or freeze that norm by eval() before saving");
  }
}

void check_example_gradients(const Options& options, Model& model) {
  const PrivacyPlan plan = privacy_plan(options);
  if (plan.placement != Placement::example) return;
  check_noise_covers_rounding(options, plan, model.layout()->parameter_count());
  const std::string chosen = model_message_prefix(options);
  try {
    const auto gradients = make_clipped_gradients(model);
    if (gradients->one_by_one())
      log_warning(chosen + "its gradients are taken example by example, many times slower than a plain step" +
                  (gradients->obstacle().empty() ? "" : ": " + gradients->obstacle()));
  } catch (const ConfigError& error) {
    throw ConfigError(chosen + error.what());
  }
}

void announce_privacy(const Options& options, const FederatedData& data) {
  std::int64_t most = 0;
  if (privacy_plan(options).placement == Placement::example) {
    const auto clients = options.integer("data.clients");
    for (ClientId client = 0; client < clients; ++client) most = std::max(most, data.examples(client));
  }
  announce_privacy(options, most);
}

void warn_of_unpooled_rows(const Options& options, const FederatedData& data, bool is_fill_given) {
  // A built-in network has no single optimum, not even on the pooled rows.
  if (!has_line_search(options) || !(has_users_module(options) || options.text("model.name") == "logistic"))
    return;
  const auto warn = [](const std::string& cause, const std::string& remedy) {
    log_warning(cause + ", so the result is not that of the pooled rows; for that, give " + remedy);
  };
  if (options.real("client.weight_decay") > 0)
    log_info("client.weight_decay = " + options.raw("client.weight_decay") +
             ": an L2 penalty shrinks the coefficients; give 0 for a regression without one");
  if (data.source().held_out && data.test()->size() > 0)
    warn("some rows are held out for tests", "each process a copy of its data as data.test_path");
  const bool by_site = options.text("data.split") == "site";
  if ((!by_site && !options.flag("data.own")) || options.integer("data.clients") == 1) return;
  const std::string& scale = options.raw("data.standardize");
  if (scale == "true")
    warn("data.standardize = true: each site has its own scale",
         "false, and the pooled data.mean and data.deviation");
  if (options.text("data.missing") == "mean" && !is_fill_given && !(scale == "shared" && by_site))
    warn("data.missing = mean: each site has its own means", "the pooled means as data.fill");
}

void warn_of_overfitting(const Options& options, const RunFolder& folder, bool has_images) {
  std::vector<RoundMetrics> rounds;
  try {
    rounds = read_metrics(folder.metrics());
  } catch (const FileError&) {
    return;  // drawing the curve has reported the error
  }
  std::erase_if(rounds, [](const RoundMetrics& round) {
    return !std::isfinite(round.test_loss.value_or(NAN)) || !std::isfinite(round.train_loss);
  });
  if (rounds.empty()) return;
  const RoundMetrics &best = *std::ranges::min_element(rounds, {}, &RoundMetrics::test_loss),
                     &last = rounds.back();
  const double least = best.test_loss.value_or(0), now = last.test_loss.value_or(0);
  // Require an absolute rise too, since one more wrong example can double a small loss.
  if (now < 1.5 * least || now < least + 0.1 || last.train_loss > 0.5 * best.train_loss) return;
  log_warning("the model has overfitted: since round " + std::to_string(best.round) + " the test loss rose " +
              from_to_text(least, now) + ", while the training loss fell " +
              from_to_text(best.train_loss, last.train_loss) + "; " +
              (options.text("run.metric") == "loss"
                   ? "use best_model.safetensors"
                   : "run.metric = loss keeps that round as the best model") +
              ", and more examples" + (has_images ? ", client.random_crop, client.random_flip" : "") +
              " or client.weight_decay may help");
}

}  // namespace gossamer
