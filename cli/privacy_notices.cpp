#include "cli/privacy_notices.h"

#include <unistd.h>

#include <algorithm>

#include "client/trainers/clipped_gradients.h"
#include "core/error.h"
#include "core/logging.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

void check_example_gradients(const Options& options, Model& model) {
  if (privacy_plan(options).placement != Placement::example) return;
  const char* const key = options.text("model.file").empty() ? "model.name" : "model.file";
  const std::string chosen = std::string(key) + " = " + options.text(key) + ": ";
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
  if (layout.size() > layout.parameter_count() && plan.placement != Placement::example)
    log_warning(
        "model.name = " + options.text("model.name") +
        ": its statistics (batch norm) stay with the clients, and are what they were in the model that "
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
