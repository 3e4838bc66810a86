#include "datasets/preparation/preparation.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <span>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/notes/feature_sums.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/example_sets.h"
#include "datasets/on_demand/passes.h"
#include "datasets/preparation/normalised.h"
#include "datasets/preparation/shared_scale.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"
#include "datasets/wrappers/mapped_examples.h"

namespace gossamer {
namespace {

float label_bits_as_float(std::int64_t label) {
  return std::bit_cast<float>(static_cast<std::int32_t>(label));
}

std::shared_ptr<const FeatureScale> scale_per_feature(const FeatureScale& scale, std::size_t features) {
  auto wide = std::make_shared<FeatureScale>();
  const std::size_t plane = features / scale.mean.size();
  for (std::size_t f = 0; f < features; ++f) {
    wide->mean.push_back(scale.mean[f / plane]);
    wide->inverse_deviation.push_back(scale.inverse_deviation[f / plane]);
  }
  return wide;
}

FeatureSums sums_of_targets(const ExampleSet& examples) {
  FeatureSums sums(1);
  for_each_label(examples, [&](std::int64_t label) {
    const float number = label_bits_as_float(label);
    sums.add(std::span<const float>(&number, 1));
  });
  return sums;
}

FeatureScale cached_scale(const ExampleSet& examples) {
  const std::uint64_t fill = checksum_of(std::as_bytes(std::span(examples.shape().fill)));
  const auto both = cached_pass_result(examples, pass_keys::scale(fill), [&] {
    auto [values, factors] = measure_scale(examples);
    values.insert(values.end(), factors.begin(), factors.end());
    return values;
  });
  const auto middle = both.begin() + std::ssize(both) / 2;
  return {{both.begin(), middle}, {middle, both.end()}};
}

std::shared_ptr<const ExampleSet> spaced_sample(const std::shared_ptr<const ExampleSet>& examples) {
  constexpr std::int64_t kMostValues = 1 << 24;
  const std::int64_t enough =
      std::clamp<std::int64_t>(kMostValues / examples->shape().feature_count(), 1, 1000);
  std::vector<std::uint32_t> indices;
  for (std::int64_t i = 0; i < examples->size(); i += 1 + examples->size() / enough)
    indices.push_back(static_cast<std::uint32_t>(i));
  return pick(examples, std::move(indices));
}

// Returns the feature's root mean square.
double feature_rms(const FeatureSums& sums, std::size_t feature) {
  return std::hypot(sums.mean(feature), sums.deviation(feature));
}

// The default learning rates assume magnitudes near 1.
bool is_far_from_one(double size) { return size > 20 || (size > 0 && size < 0.06); }

// Returns the largest feature and its size, if that is far from 1.
std::optional<std::pair<std::size_t, double>> far_feature(const Options& options,
                                                          const std::shared_ptr<const ExampleSet>& training) {
  const ExampleShape& shape = training->shape();
  // A module may take integers for tokens, which have no scale.
  const bool may_be_tokens = std::ranges::any_of(shape.arrays, [&](const InputArray& array) {
    return array.type == InputArray::Type::integers && has_users_module(options);
  });
  if (shape.kind != FeatureKind::reals || !Normalisation(options).is_identity() || may_be_tokens)
    return std::nullopt;
  const auto width = static_cast<std::size_t>(shape.feature_count());
  FeatureSums sums(width);
  for_each_example(*spaced_sample(training), [&](std::span<const float> features) { sums.add(features); });
  std::size_t largest = 0;
  for (std::size_t f = 1; f < width; ++f) {
    if (feature_rms(sums, f) > feature_rms(sums, largest)) largest = f;
  }
  const double size = feature_rms(sums, largest);
  return is_far_from_one(size) ? std::optional(std::pair(largest, size)) : std::nullopt;
}

// Returns the size of the numbers to learn, if that is far from 1.
std::optional<double> far_target(const std::shared_ptr<const ExampleSet>& training) {
  if (training->shape().kind != FeatureKind::reals || !training->shape().has_numbers()) return std::nullopt;
  const double size = feature_rms(sums_of_targets(*spaced_sample(training)), 0);
  return is_far_from_one(size) ? std::optional(size) : std::nullopt;
}

std::string format_two_digits(double value) {
  if (!(value > 0)) return "0";
  const double digits = 1 - std::floor(std::log10(value));
  const double unit = std::pow(10.0, std::abs(digits));
  if (digits > 0) return shortest(std::round(value * unit) / unit);
  const double rounded = std::round(value / unit) * unit;
  return rounded < 1e15 ? std::to_string(std::llround(rounded)) : shortest(rounded);
}

}  // namespace

void scale_targets(const TargetScale& scale, std::size_t examples, std::int64_t* labels) {
  if (scale.is_identity()) return;
  for (std::int64_t& label : std::span(labels, examples))
    label = std::bit_cast<std::int32_t>((label_bits_as_float(label) - scale.mean) / scale.deviation);
}

std::shared_ptr<const ExampleSet> prepared(std::shared_ptr<const ExampleSet> examples,
                                           const Preparation& preparation) {
  const auto features = static_cast<std::size_t>(examples->shape().feature_count());
  if (!preparation.fill.empty()) examples = filled(std::move(examples), preparation.fill);
  for (const FeatureScale& scale : preparation.scales)
    examples = standardized(std::move(examples), scale_per_feature(scale, features));
  if (preparation.target.is_identity()) return examples;
  const auto width = static_cast<std::size_t>(examples->shape().labels);
  const auto map = [scale = preparation.target, width](std::size_t count, float*, std::int64_t* labels) {
    scale_targets(scale, count * width, labels);
  };
  return std::make_shared<MappedExamples>(std::move(examples), map);
}

std::vector<float> combined_scale(const Preparation& preparation, std::size_t entries) {
  std::vector<float> combined(2 * entries);
  for (std::size_t i = 0; i < entries; ++i) {
    double mean = 0, factor = 1;
    for (const FeatureScale& scale : preparation.scales) {
      const std::size_t own = i / (entries / scale.mean.size());
      if (factor != 0) mean += scale.mean[own] / factor;
      factor *= scale.inverse_deviation[own];
    }
    combined[i] = static_cast<float>(mean);
    combined[entries + i] = factor != 0 ? static_cast<float>(1 / factor) : 0;
  }
  return combined;
}

Preparation measure_preparation(const Options& options, const std::string& dataset,
                                std::shared_ptr<const ExampleSet> training) {
  Preparation steps;
  if (missing_rule(options) == MissingRule::mean && !fills_together(options)) {
    const auto measure = [&] { return fill_of(options, dataset, *training); };
    steps.fill = options.text("data.fill").empty() ? cached_pass_result(*training, pass_keys::kFill, measure)
                                                   : measure();
    training = filled(std::move(training), steps.fill);
  }
  if (options.flag("data.standardize")) {
    if (training->shape().kind == FeatureKind::tokens)
      throw ConfigError("data.standardize = true: " + dataset + " has text, not numbers; leave it out");
    steps.scales.push_back(cached_scale(*training));
  }
  if (options.flag("data.standardize_target") && !scales_together(options)) {
    const auto scale = cached_pass_result(*training, pass_keys::kTargetScale,
                                          [&] { return sums_of_targets(*training).scale(); });
    steps.target = {scale[0], scale[1] > 0 ? scale[1] : 1.0F};
  }
  return steps;
}

Options with_needed_scales(Options options, const std::shared_ptr<const ExampleSet>& training) {
  const auto is_open = [&](const char* key) { return options.flag(key) && !options.given(key); };
  if (is_open("data.standardize") && !far_feature(options, training)) options.unset("data.standardize");
  if (is_open("data.standardize_target") && !far_target(training)) options.unset("data.standardize_target");
  return options;
}

void warn_of_unscaled_data(const Options& options, const std::shared_ptr<const ExampleSet>& training) {
  // A private run must not log statistics of its examples.
  if (is_private_run(options)) return;
  if (const auto far =
          options.raw("data.standardize") == "false" ? far_feature(options, training) : std::nullopt) {
    const auto [largest, size] = *far;
    const std::vector<std::string> names = feature_names(training->shape().names);
    log_warning("data.standardize = false: the largest feature, " +
                (largest < names.size() ? names[largest] : "number " + std::to_string(largest + 1)) +
                ", has values around " + format_two_digits(size) +
                ", and training works best near 1; data.standardize = " +
                (options.flag("data.own") ? "shared" : "true") + " scales all features");
  }
  if (const auto size = options.flag("data.standardize_target") ? std::nullopt : far_target(training))
    log_warning("data.standardize_target = false: the number to learn has values around " +
                format_two_digits(*size) +
                ", and training works best near 1; data.standardize_target = true scales it for training");
}

}  // namespace gossamer
