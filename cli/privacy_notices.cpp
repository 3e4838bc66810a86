#include "cli/privacy_notices.h"

#include <unistd.h>

#include <algorithm>
#include <stdexcept>

#include "client/trainers/clipped_gradients.h"
#include "core/error.h"
#include "core/logging.h"
#include "privacy/noise/noise.h"
#include "privacy/privacy_plan.h"
#include "server/privacy_limits.h"

namespace gossamer {
namespace {

// "model.name = mlp: ", or the file in its place.
std::string chosen_model_of(const Options& options) {
  const char* const key = options.text("model.file").empty() ? "model.name" : "model.file";
  return std::string(key) + " = " + options.text(key) + ": ";
}

bool has_running_statistics(const ParameterLayout& layout) {
  return std::ranges::any_of(layout.tensors(), [](const TensorSpec& tensor) {
    return tensor.role == TensorRole::buffer && tensor.name.ends_with("running_mean");
  });
}

// The noise has to hide the rounding to its own grid too, which grows with it.
void check_grid(const Options& options, const PrivacyPlan& plan, std::size_t parameters) {
  try {
    static_cast<void>(gaussian_deviation_for(plan.noise_multiplier, plan.clip_norm, parameters));
  } catch (const std::logic_error&) {
    throw ConfigError("privacy.noise_multiplier = " + options.raw("privacy.noise_multiplier") +
                      ": too much for the floats of a model with " + std::to_string(parameters) +
                      " parameters; give less, or a larger privacy.target_epsilon");
  }
}

}  // namespace

void check_example_gradients(const Options& options, Model& model) {
  const PrivacyPlan plan = privacy_plan(options);
  if (plan.placement != Placement::example) return;
  check_grid(options, plan, model.layout()->parameter_count());
  const std::string chosen = chosen_model_of(options);
  try {
    if (make_clipped_gradients(model)->one_by_one())
      log_warning(chosen + "its gradients are taken example by example, many times slower than a plain step");
  } catch (const ConfigError& error) {
    throw ConfigError(chosen + error.what());
  }
}

void announce_privacy(const Options& options, const FederatedData& data, const ParameterLayout& layout) {
  const PrivacyPlan plan = privacy_plan(options);
  if (!plan.is_private()) return;
  const auto clients = options.integer("data.clients");
  std::int64_t records = clients;
  if (plan.placement == Placement::example) {
    records = 0;
    for (ClientId client = 0; client < clients; ++client) records = std::max(records, data.examples(client));
  }
  if (plan.delta * static_cast<double>(records) >= 1)
    log_warning("privacy.delta = " + options.raw("privacy.delta") + ": not below 1 / " +
                std::to_string(records) + (plan.placement == Placement::example ? " examples" : " clients") +
                ", so that publishing one of them whole would count as private; give less");
  if (plan.noise_multiplier == 0) log_warning("privacy.noise_multiplier = 0: no noise, so no privacy");
  for (const auto& [name, line] : privacy_limits(options)) {
    // Every private run has records, and no key changes that.
    (name == "records" ? log_info : log_warning)(line);
  }
  if (has_running_statistics(layout) && plan.placement != Placement::example)
    log_warning(chosen_model_of(options) +
                "its statistics (batch norm) stay with the clients, and are what they were in the model that "
                "is evaluated and saved");
  if (plan.insecure_seed) {
    const bool terminal = ::isatty(STDERR_FILENO) == 1;
    log_warning(std::string(terminal ? "\x1b[31m" : "") +
                "privacy.insecure_seed: whoever knows the seed takes the noise off again. This run protects "
                "nobody" +
                (terminal ? "\x1b[0m" : ""));
  }
}

}  // namespace gossamer
