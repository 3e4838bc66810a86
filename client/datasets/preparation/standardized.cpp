#include "client/datasets/standardized.h"

#include <span>
#include <utility>

#include "client/datasets/example_sets.h"
#include "core/feature_sums.h"

namespace gossamer {
namespace {

class StandardizedExamples final : public ExampleSet {
 public:
  StandardizedExamples(std::shared_ptr<const ExampleSet> examples, std::shared_ptr<const FeatureScale> scale)
      : examples_(std::move(examples)), scale_(std::move(scale)), shape_(examples_->shape()) {
    shape_.kind = FeatureKind::reals;
  }

  std::int64_t size() const override { return examples_->size(); }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    examples_->gather(indices, features, labels);
    standardize(*scale_, indices.size(), features);
  }
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override {
    auto examples = examples_->copy(indices);
    return examples ? standardized(std::move(examples), scale_) : nullptr;
  }

 private:
  std::shared_ptr<const ExampleSet> examples_;
  std::shared_ptr<const FeatureScale> scale_;
  ExampleShape shape_;
};

}  // namespace

FeatureScale measure_scale(const ExampleSet& examples) {
  const auto width = static_cast<std::size_t>(examples.shape().feature_count());
  FeatureSums sums(width);
  for_each_example(examples, [&](std::span<const float> features) { sums.add(features); });
  FeatureScale scale;
  for (std::size_t f = 0; f < width; ++f) {
    const double deviation = sums.deviation(f);
    scale.mean.push_back(static_cast<float>(sums.mean(f)));
    scale.inverse_deviation.push_back(deviation > 0 ? static_cast<float>(1 / deviation) : 0.0F);
  }
  return scale;
}

void standardize(const FeatureScale& scale, std::size_t examples, float* features) {
  const std::size_t width = scale.mean.size();
  for (std::size_t i = 0; i < examples; ++i, features += width) {
    for (std::size_t f = 0; f < width; ++f)
      features[f] = (features[f] - scale.mean[f]) * scale.inverse_deviation[f];
  }
}

std::shared_ptr<const ExampleSet> standardized(std::shared_ptr<const ExampleSet> examples,
                                               std::shared_ptr<const FeatureScale> scale) {
  return std::make_shared<StandardizedExamples>(std::move(examples), std::move(scale));
}

}  // namespace gossamer
