#include "client/trainers/objective/class_weights.h"

#include <algorithm>
#include <charconv>
#include <numeric>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/text/text.h"
#include "datasets/on_demand/passes.h"

namespace gossamer {
namespace {

[[noreturn]] void refuse_class_weights(const Options& options, const std::string& reason) {
  throw ConfigError("client.class_weights = " + options.text("client.class_weights") + ": " + reason);
}

std::vector<float> listed_class_weights(const Options& options, std::int64_t classes) {
  constexpr float kSmallest = 1e-6F, kLargest = 1e6F;
  const std::string expected = "expected balanced, or " + std::to_string(classes) +
                               " numbers from 1e-6 to 1e6 with commas between them, one per class";
  std::vector<float> weights;
  for (std::string word : split(options.text("client.class_weights"))) {
    word.erase(word.find_last_not_of(' ') + 1);
    word.erase(0, word.find_first_not_of(' '));
    float weight = 0;
    const auto [end, fault] = std::from_chars(word.data(), word.data() + word.size(), weight);
    if (fault != std::errc() || end != word.data() + word.size() ||
        !(weight >= kSmallest && weight <= kLargest))
      refuse_class_weights(options, expected);
    weights.push_back(weight);
  }
  if (std::ssize(weights) != classes) refuse_class_weights(options, expected);
  return weights;
}

std::vector<std::int64_t> examples_per_class(const ExampleSet& examples) {
  std::vector<std::int64_t> counts(static_cast<std::size_t>(examples.shape().classes));
  for_each_label(examples, [&](std::int64_t label) {
    if (label != kIgnoredLabel) ++counts.at(static_cast<std::size_t>(label));
  });
  return counts;
}

}  // namespace

ClassWeights::ClassWeights(const Options& options, const ExampleShape& shape)
    : is_balanced_(options.text("client.class_weights") == "balanced") {
  if (options.text("client.class_weights").empty()) return;
  if (shape.has_numbers())
    refuse_class_weights(options, "with data.target = number there are no classes; leave it out");
  if (shape.kind == FeatureKind::tokens) refuse_class_weights(options, "text has no classes; leave it out");
  if (options.text("model.loss") == "module")
    refuse_class_weights(options, "with model.loss = module only the module can weigh classes; leave it out");
  // A listed weight scales an example's gradient before it is clipped, so the sensitivity stays.
  if (is_balanced_ && has_example_noise(options))
    refuse_class_weights(options,
                         "with privacy.placement = example one example must not change the weights of the "
                         "others; list one weight per class, such as 1,5");
  if (is_balanced_) return;
  listed_ = listed_class_weights(options, shape.classes);
  if (!has_example_noise(options) || is_split_learning(options)) return;
  // Scales the largest weight down to 1, since clipping would undo a weight above 1.
  const float largest = std::max(1.0F, std::ranges::max(listed_));
  for (float& weight : listed_) weight /= largest;
}

const std::vector<float>& ClassWeights::of(ClientId client, const ExampleSet& examples) {
  if (!is_balanced_) return listed_;
  if (const auto known = balanced_.find(client); known != balanced_.end()) return known->second;
  constexpr std::size_t kMostKept = 1024;
  if (balanced_.size() >= kMostKept) balanced_.clear();
  const std::vector<std::int64_t> counts = examples_per_class(examples);
  const auto present = std::ssize(counts) - std::ranges::count(counts, 0);
  const auto all = static_cast<double>(std::accumulate(counts.begin(), counts.end(), std::int64_t{0}));
  // Absent classes do not count, so the mean weight of an example is 1 at every client.
  std::vector<float> weights(counts.size(), 1.0F);
  for (std::size_t c = 0; c < counts.size(); ++c) {
    if (counts[c] > 0) weights[c] = static_cast<float>(all / static_cast<double>(present * counts[c]));
  }
  if (present == 1 && !std::exchange(has_warned_, true))
    log_warning("client.class_weights = balanced: client " + std::to_string(client) +
                " has examples of one class only, so their weight is 1; a list of weights, such as 1,5, also "
                "balances between clients");
  return balanced_[client] = std::move(weights);
}

}  // namespace gossamer
