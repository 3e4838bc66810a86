#include "cli/run/trained_start.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "cli/run/initial_model.h"
#include "client/evaluator.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/not_covered.h"
#include "core/settings/pruning_plan.h"
#include "datasets/example_sets.h"
#include "engine/rules/configuration_checks.h"
#include "gpu/libtorch/device.h"

namespace gossamer {
namespace {

// Returns whether a score fell by 3 points or more, and by twice its standard error for `examples`.
bool is_significant_score_drop(double first, double last, std::int64_t examples) {
  constexpr double kLeast = 0.03;
  const double share = std::clamp((first + last) / 2, 0.01, 0.99);
  return first - last >= std::max(kLeast, 2 * std::sqrt(share * (1 - share) / static_cast<double>(examples)));
}

}  // namespace

Measures evaluate_on_sample(Model& model, const Options& options,
                            const std::shared_ptr<const ExampleSet>& tests) {
  constexpr std::int64_t kMostExamples = 1000;
  const std::int64_t count = std::min(tests->size(), kMostExamples);
  std::vector<std::uint32_t> indices;
  indices.reserve(static_cast<std::size_t>(count));
  for (std::int64_t i = 0; i < count; ++i)
    indices.push_back(static_cast<std::uint32_t>(i * tests->size() / count));
  return measures_of(
      Evaluator(model, pick(tests, std::move(indices)), evaluation_device(options)).evaluate());
}

bool may_compare_with_start(const Options& options) {
  return (has_users_module(options) || !options.text("model.initial").empty()) &&
         !is_not_covered(options, "test_rows") && !pruning_plan(options).prunes();
}

void warn_of_lost_start(Options options, const std::shared_ptr<const ExampleSet>& tests,
                        const Measures& last) {
  Measures first;
  try {
    if (has_users_module(options)) options.set("model.fast_layers", "false");  // verifying them is slow
    const auto model = make_model(options, tests->shape());
    if (!options.text("model.initial").empty()) load_initial_model(options, *model);
    first = evaluate_on_sample(*model, options, tests);
  } catch (const Error& error) {
    return log_debug(std::string("the initial weights are not tested: ") + error.what());
  }
  // Warn only if the loss has risen too: random weights may score well by predicting the commonest class.
  if (!first.loss || last.loss.value_or(0) <= *first.loss) return;
  for (const std::string name : {"accuracy", "r2", "iou", "auc"}) {
    const Metric& metric = *find_metric(name);
    const std::optional<double> before = first.*metric.value, after = last.*metric.value;
    if (!before || !after || *before <= 0 || !is_significant_score_drop(*before, *after, first.examples))
      continue;
    return log_warning("the run ends below the weights that it began with: " + to_text(metric, last) +
                       " against " + to_text(metric, first) + "; " +
                       setting_with_value(options, "client.lr") +
                       " may be too high for trained weights, so try a tenth of it");
  }
}

}  // namespace gossamer
