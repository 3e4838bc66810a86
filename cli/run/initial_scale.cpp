#include "cli/run/initial_scale.h"

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "cli/run/model_files.h"
#include "core/logging.h"
#include "core/run_folder.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/preparation/normalised.h"
#include "datasets/preparation/shared_scale.h"
#include "models/files/described_model.h"

namespace gossamer {
namespace {

// The tolerated change of a scale, in standard deviations. Another split of the same rows stays within it.
constexpr float kScaleTolerance = 0.2F;

// Returns whether two scales (means, then deviations) differ. Features that were constant are skipped.
bool scales_differ(const std::vector<float>& then, const std::vector<float>& now) {
  const std::size_t width = then.size() / 2;
  for (std::size_t i = 0; i < then.size(); ++i) {
    const float deviation = then[width + i % width];
    if (deviation > 0 && std::abs(now[i] - then[i]) > kScaleTolerance * deviation) return true;
  }
  return false;
}

bool fill_values_differ(const Preparation& then, const Preparation& now) {
  if (then.fill.size() != now.fill.size()) return false;
  const std::vector<float> scale = combined_scale(then, then.fill.size());
  std::vector<float> one = scale, other = scale;
  std::ranges::copy(then.fill, one.begin());
  std::ranges::copy(now.fill, other.begin());
  return scales_differ(one, other);
}

bool names_differ(const std::vector<std::string>& one, const std::vector<std::string>& other) {
  return !one.empty() && !other.empty() && !std::ranges::equal(one, other, {}, composed_text, composed_text);
}

}  // namespace

bool is_scaled_by_channel(const DataDescription& data) {
  const auto fits = [&](const FeatureScale& scale) {
    return channels_of(data.shape) % scale.mean.size() == 0;
  };
  return data.preparation.target.is_identity() && std::ranges::all_of(data.preparation.scales, fits);
}

void set_mean_and_deviation(const DataDescription& data, Options& options) {
  constexpr float kVast = 1e30F;  // a deviation that maps a formerly constant feature to 0
  const std::size_t channels = channels_of(data.shape);
  const std::vector<float> scale = combined_scale(data.preparation, channels);
  std::vector<std::string> means(channels), deviations(channels);
  for (std::size_t c = 0; c < channels; ++c) {
    means[c] = shortest_float(scale[c]);
    deviations[c] = shortest_float(scale[channels + c] > 0 ? scale[channels + c] : kVast);
  }
  options.set("data.mean", joined(means, ","), {Origin::stored, "as in model.initial"});
  options.set("data.deviation", joined(deviations, ","), {Origin::stored, "as in model.initial"});
}

std::vector<float> as_shared_scale(const DataDescription& data, bool with_target, const Preparation& before) {
  const auto features = static_cast<std::size_t>(data.shape.feature_count());
  std::vector<float> scale = combined_scale(data.preparation, features);
  const std::vector<float> first = combined_scale(before, features);
  for (std::size_t f = 0; f < features; ++f) {
    scale[f] = (scale[f] - first[f]) / first[features + f];
    scale[features + f] /= first[features + f];
  }
  if (with_target) {
    scale.insert(scale.begin() + data.shape.feature_count(), data.preparation.target.mean);
    scale.push_back(data.preparation.target.deviation);
  }
  return scale;
}

InitialScale InitialScale::of(const Options& options) {
  const std::string key = options.text("model.initial").empty() ? "model.file" : "model.initial";
  const std::string& file = options.text(key);
  InitialScale found;
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return found;  // the model's loader reports the error
  found.setting_ = key + " = " + file + ": ";
  found.description_ = inspect_model_file(file).description;
  // A run's model.pt has no description, so take that of the .safetensors file beside it.
  const std::filesystem::path beside = RunFolder::described(file);
  if (!found.description_ && key == "model.initial" && std::filesystem::is_regular_file(beside, ignored))
    found.description_ = inspect_model_file(beside.string()).description;
  return found;
}

bool InitialScale::has_scale() const {
  return description_ && (!description_->data.preparation.scales.empty() ||
                          !description_->data.preparation.target.is_identity());
}

bool InitialScale::has_features_of(const ExampleShape& shape) const {
  const ExampleShape& own = description_->data.shape;
  return own.feature_count() == shape.feature_count() && !names_differ(own.names, shape.names);
}

void InitialScale::take_as_constants(Options& options) const {
  // Its weights and its scale are for numbers less these offsets.
  if (description_ && options.source("data.offsets").origin != Origin::given)
    options.set("data.offsets", description_->data.offsets, {Origin::stored, "as in model.initial"});
  if (!has_scale() || !is_scaled_by_channel(description_->data) || options.changed("data.standardize") ||
      options.given("data.mean") || options.given("data.deviation"))
    return;
  set_mean_and_deviation(description_->data, options);
  log_info(setting_ + "the run keeps its scale, as data.mean and data.deviation");
}

void InitialScale::take_as_shared(Options& options, const FederatedData& data) const {
  if (!has_scale() || !scales_together(options) || options.given("data.shared_scale") ||
      !has_features_of(data.shape()))
    return;
  const std::vector<float> scale = as_shared_scale(
      description_->data, options.flag("data.standardize_target"), data.preparation(std::nullopt));
  if (!data.shared_scale()->settle(scale)) return;
  options.set("data.shared_scale", scale_text(scale), {Origin::stored, "as in model.initial"});
  log_info(setting_ + "the run keeps its scale; an empty data.shared_scale measures a new one");
}

std::string InitialScale::advice_on_differences(const Options& options) const {
  const DataDescription& data = description_->data;
  const std::string target = data.preparation.target.is_identity() ? "false" : "true";
  if (!has_scale() || (is_scaled_by_channel(data) && !scales_together(options)))
    return "data.standardize = false" +
           std::string(options.flag("data.standardize_target") ? " and data.standardize_target = false"
                                                               : "") +
           ", without data.mean and data.deviation";
  return "data.standardize = shared" +
         (data.shape.has_numbers() ? " and data.standardize_target = " + target : "") +
         ", without data.shared_scale";
}

void InitialScale::warn_of_differences(const Options& options, const FederatedData& data,
                                       bool has_data) const {
  if (!description_) return;
  const DataDescription &then = description_->data, now = describe_data(options, data);
  const std::string trained = setting_ + "it was trained on other ";
  if (names_differ(then.shape.names, now.shape.names))
    log_warning(trained + "columns, or in another order; data.columns = " + joined(then.shape.names, ",") +
                " has its own");
  if (then.shape.classes == now.shape.classes && names_differ(then.shape.class_names, now.shape.class_names))
    log_warning(trained + "classes, or in another order; data.classes = " +
                joined(then.shape.class_names, ",") + " has its own");
  if (!has_features_of(now.shape)) return;
  const bool is_measured_later = scales_together(options) ? options.text("data.shared_scale").empty()
                                                          : !has_data && measures_own_scale(options);
  if (description_->lacks_scale) {
    if (!is_measured_later && now.preparation.scales.empty() && now.preparation.target.is_identity())
      log_warning(setting_ +
                  "its run scaled the features, but it has no scale; give that run's data.standardize");
  } else if (is_measured_later || scales_differ(as_shared_scale(then, true), as_shared_scale(now, true))) {
    log_warning(trained +
                "scales than this run's, so its weights do not fit at first; to keep its scale, give " +
                advice_on_differences(options));
  } else if (fill_values_differ(then.preparation, now.preparation)) {
    log_warning(trained + "values in place of missing ones; data.fill = " + fill_text(then.preparation.fill) +
                " has its own");
  } else if (!then.preparation.fill.empty() && now.missing == MissingRule::mean &&
             !scales_together(options) && options.text("data.fill").empty()) {
    log_warning(setting_ +
                "each site fills in its own means for missing values; to keep the file's, give all "
                "data.fill = " +
                fill_text(then.preparation.fill));
  }
}

}  // namespace gossamer
