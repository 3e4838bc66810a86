#include "cli/run/privacy_notices.h"

#include <algorithm>
#include <stdexcept>

#include "client/trainers/clipped_gradients.h"
#include "core/error.h"
#include "core/logging.h"
#include "engine/rules/notices.h"
#include "privacy/noise/noise.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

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
    const auto gradients = make_clipped_gradients(model);
    if (gradients->one_by_one())
      log_warning(chosen + "its gradients are taken example by example, many times slower than a plain step" +
                  (gradients->obstacle().empty() ? "" : ": " + gradients->obstacle()));
  } catch (const ConfigError& error) {
    throw ConfigError(chosen + error.what());
  }
}

void announce_privacy(const Options& options, const FederatedData& data, const ParameterLayout& layout) {
  std::int64_t most = 0;
  if (privacy_plan(options).placement == Placement::example) {
    const auto clients = options.integer("data.clients");
    for (ClientId client = 0; client < clients; ++client) most = std::max(most, data.examples(client));
  }
  announce_privacy(options, layout, most);
}

}  // namespace gossamer
