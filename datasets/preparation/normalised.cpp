#include "datasets/preparation/normalised.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/wrappers/mapped_examples.h"
#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

const char* const kMean = "data.mean";
const char* const kDeviation = "data.deviation";

std::vector<double> parse_number_list(const Options& options, const char* key, double least) {
  std::vector<double> all;
  for (const std::string& word : split(options.text(key))) {
    double value = 0;
    const char* const begin = word.data() + std::min(word.find_first_not_of(' '), word.size());
    const auto [end, status] = std::from_chars(begin, word.data() + word.size(), value);
    if (status != std::errc{} || end != word.data() + word.size() || !std::isfinite(value) || value < least)
      throw ConfigError(std::string(key) + " = " + options.text(key) + ": expected a number" +
                        (least > 0 ? " above 0" : "") + ", or one for each channel with commas between them");
    all.push_back(value);
  }
  return all;
}

double channel_value(const std::vector<double>& values, std::size_t channel) {
  return values[values.size() == 1 ? 0 : channel];
}

class NormalisedData final : public WrappedData {
 public:
  NormalisedData(std::unique_ptr<FederatedData> data, Normalisation by)
      : WrappedData(std::move(data)), by_(std::make_shared<Normalisation>(std::move(by))) {}

  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    return apply_normalisation(data_->client(client));
  }
  std::shared_ptr<const ExampleSet> test() const override { return apply_normalisation(data_->test()); }
  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override {
    return apply_normalisation(data_->test_of(client));
  }
  Preparation preparation(std::optional<ClientId> client) const override {
    Preparation steps = data_->preparation(client);
    FeatureScale& scale = steps.scales.emplace_back();
    for (std::size_t channel = 0; channel < channels_of(shape()); ++channel) {
      scale.mean.push_back(static_cast<float>(channel_value(by_->mean, channel)));
      scale.inverse_deviation.push_back(static_cast<float>(1 / channel_value(by_->deviation, channel)));
    }
    return steps;
  }

 private:
  std::shared_ptr<const ExampleSet> apply_normalisation(std::shared_ptr<const ExampleSet> examples) const {
    const std::size_t channels = channels_of(examples->shape());
    const std::size_t plane = static_cast<std::size_t>(examples->shape().feature_count()) / channels;
    auto map = [by = by_, channels, plane](std::size_t count, float* features, std::int64_t*) {
      for (std::size_t example = 0; example < count; ++example) {
        for (std::size_t channel = 0; channel < channels; ++channel, features += plane) {
          const auto mean = static_cast<float>(channel_value(by->mean, channel));
          const auto factor = static_cast<float>(1 / channel_value(by->deviation, channel));
          for (std::size_t i = 0; i < plane; ++i) features[i] = (features[i] - mean) * factor;
        }
      }
    };
    return std::make_shared<MappedExamples>(std::move(examples), std::move(map));
  }

  std::shared_ptr<const Normalisation> by_;
};

}  // namespace

Normalisation::Normalisation(const Options& options)
    : mean(parse_number_list(options, kMean, -std::numeric_limits<double>::infinity())),
      deviation(parse_number_list(options, kDeviation, std::numeric_limits<double>::min())) {}

bool Normalisation::is_identity() const noexcept {
  return std::ranges::all_of(mean, [](double x) { return x == 0; }) &&
         std::ranges::all_of(deviation, [](double x) { return x == 1; });
}

float Normalisation::zero(std::size_t channel) const noexcept {
  return static_cast<float>(-channel_value(mean, channel) / channel_value(deviation, channel));
}

// An image of the shape {height, width} has one channel.
std::size_t channels_of(const ExampleShape& shape) {
  return shape.features.size() == 2 ? 1 : static_cast<std::size_t>(shape.features.front());
}

std::unique_ptr<FederatedData> normalised(const Options& options, std::unique_ptr<FederatedData> data) {
  Normalisation by(options);
  if (by.is_identity()) return data;
  const ExampleShape& shape = data->shape();
  const auto check = [&](const char* key, const std::vector<double>& values) {
    if (shape.kind == FeatureKind::tokens)
      throw ConfigError(std::string(key) + " = " + options.text(key) +
                        ": data.dataset = " + options.text("data.dataset") + " is text; leave it out");
    if (values.size() != 1 && values.size() != channels_of(shape))
      throw ConfigError(std::string(key) + " = " + options.text(key) + ": expected one number, or " +
                        std::to_string(channels_of(shape)) +
                        " for the channels of data.dataset = " + options.text("data.dataset"));
  };
  check(kMean, by.mean);
  check(kDeviation, by.deviation);
  return std::make_unique<NormalisedData>(std::move(data), std::move(by));
}

}  // namespace gossamer
