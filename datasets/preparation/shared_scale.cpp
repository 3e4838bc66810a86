#include "datasets/preparation/shared_scale.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <mutex>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/example_sets.h"
#include "datasets/on_demand/passes.h"
#include "datasets/preparation/standardized.h"
#include "datasets/splits/content_split.h"
#include "datasets/tables/missing.h"
#include "datasets/wrappers/mapped_examples.h"
#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

const char* const kScale = "data.shared_scale";

struct AgreedScale {
  FeatureScale features;
  TargetScale target;
};

// Holds the agreed scale, which is null until it is settled. Thread-safe.
class ScaleHolder {
 public:
  std::shared_ptr<const AgreedScale> get() const {
    const std::lock_guard lock(mutex_);
    return scale_;
  }
  void set(std::shared_ptr<const AgreedScale> scale) {
    const std::lock_guard lock(mutex_);
    scale_ = std::move(scale);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const AgreedScale> scale_;
};

class SharedScaleData final : public WrappedData, public SharedScale {
 public:
  SharedScaleData(std::unique_ptr<FederatedData> data, const Options& options)
      : WrappedData(std::move(data)),
        shape_(data_->shape()),
        features_(static_cast<std::size_t>(shape_.feature_count())),
        width_(shared_width(options, shape_)),
        fills_(fills_together(options)),
        holder_(std::make_shared<ScaleHolder>()) {
    shape_.kind = FeatureKind::reals;
  }

  const ExampleShape& shape() const override { return shape_; }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    return apply_scale(data_->client(client));
  }
  std::shared_ptr<const ExampleSet> test() const override { return apply_scale(data_->test()); }
  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override {
    return apply_scale(data_->test_of(client));
  }
  const SharedScale* shared_scale() const override { return this; }

  Preparation preparation(std::optional<ClientId> client) const override {
    Preparation steps = data_->preparation(client);
    const auto agreed = holder_->get();
    if (!agreed) return steps;
    if (fills_) {
      // Converts the means back to raw values: only data.mean and data.deviation can have applied before.
      steps.fill = agreed->features.mean;
      for (const FeatureScale& before : steps.scales) {
        for (std::size_t f = 0; f < features_; ++f) {
          const std::size_t channel = f / (features_ / before.mean.size());
          steps.fill[f] = steps.fill[f] / before.inverse_deviation[channel] + before.mean[channel];
        }
      }
    }
    steps.scales.push_back(agreed->features);
    steps.target = agreed->target;
    return steps;
  }

  FeatureSums measure(ClientId client) const override {
    const auto examples = data_->client(client);
    FeatureSums sums(width_);
    std::vector<float> values(width_);
    pass_over<float>(*examples, [&](auto features, auto labels) {
      std::ranges::copy(features, values.begin());
      if (width_ > features_) {
        FeatureSums numbers(1);
        for (const std::int64_t label : labels)
          numbers.add(std::array{std::bit_cast<float>(static_cast<std::int32_t>(label))});
        values.back() = static_cast<float>(numbers.mean(0));
        sums.add_variance(features_, std::pow(numbers.deviation(0), 2));
      }
      sums.add(values);
    });
    return sums;
  }
  bool settle(std::span<const float> scale) const override {
    if (scale.size() != 2 * width_ || !std::ranges::all_of(scale, [](float x) { return std::isfinite(x); }))
      return false;
    auto settled = std::make_shared<AgreedScale>();
    settled->features.mean.assign(scale.begin(), scale.begin() + static_cast<std::ptrdiff_t>(features_));
    for (const float deviation : scale.subspan(width_, features_))
      settled->features.inverse_deviation.push_back(deviation > 0 ? 1 / deviation : 0.0F);
    if (width_ > features_) settled->target = {scale[features_], scale.back() > 0 ? scale.back() : 1.0F};
    holder_->set(std::move(settled));
    return true;
  }

 private:
  std::shared_ptr<const ExampleSet> apply_scale(std::shared_ptr<const ExampleSet> examples) const {
    ExampleShape shape = examples->shape();
    shape.kind = FeatureKind::reals;
    const auto width = static_cast<std::size_t>(shape.feature_count());
    const auto numbers = static_cast<std::size_t>(shape.labels);
    auto map = [holder = holder_, fills = fills_, width, numbers](std::size_t count, float* features,
                                                                  std::int64_t* labels) {
      if (const auto scale = holder->get()) {
        standardize(scale->features, count, features);
        scale_targets(scale->target, count * numbers, labels);
      }
      const auto is_nan = [](float value) { return std::isnan(value); };
      if (fills) std::replace_if(features, features + count * width, is_nan, 0.0F);  // the scaled mean is 0
    };
    return std::make_shared<MappedExamples>(std::move(examples), std::move(map), std::move(shape));
  }

  ExampleShape shape_;
  std::size_t features_;
  std::size_t width_;  // features_, plus 1 if the regression target is scaled too
  bool fills_;
  std::shared_ptr<ScaleHolder> holder_;
};

}  // namespace

bool fills_together(const Options& options) {
  return scales_together(options) && splits_by_site(options) && missing_rule(options) == MissingRule::mean &&
         options.text("data.fill").empty();
}

std::size_t shared_width(const Options& options, const ExampleShape& shape) {
  return static_cast<std::size_t>(shape.feature_count()) + (options.flag("data.standardize_target") ? 1 : 0);
}

void check_settled(const Options& options) {
  if (scales_together(options) && options.text(kScale).empty())
    throw ConfigError(std::string("data.standardize = shared: ") + kScale +
                      " is not set; use the config.ini of a run, which has it from the first round on");
}

std::unique_ptr<FederatedData> with_shared_scale(const Options& options,
                                                 std::unique_ptr<FederatedData> data) {
  const std::vector<float> scale = given_scale(options);
  if (!scales_together(options)) {
    if (!scale.empty())
      throw ConfigError(std::string(kScale) + " = " + options.text(kScale) +
                        ": only used with data.standardize = shared");
    return data;
  }
  if (data->shape().kind == FeatureKind::tokens)
    throw ConfigError("data.standardize = shared: data.dataset = " + options.text("data.dataset") +
                      " has text, not numbers; leave it out");
  auto together = std::make_unique<SharedScaleData>(std::move(data), options);
  if (!scale.empty() && !together->settle(scale))
    throw ConfigError(std::string(kScale) + " = " + options.text(kScale) +
                      ": expected one MEAN/DEVIATION for each of " +
                      std::to_string(together->shape().feature_count()) + " features" +
                      (options.flag("data.standardize_target") ? ", and one for the number" : ""));
  return together;
}

}  // namespace gossamer
