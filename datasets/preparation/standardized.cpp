#include "datasets/preparation/standardized.h"

#include <span>
#include <utility>

#include "core/notes/feature_sums.h"
#include "datasets/example_sets.h"
#include "datasets/wrappers/mapped_examples.h"

namespace gossamer {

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
  ExampleShape shape = examples->shape();
  shape.kind = FeatureKind::reals;
  auto map = [scale = std::move(scale)](std::size_t count, float* features, std::int64_t*) {
    standardize(*scale, count, features);
  };
  return std::make_shared<MappedExamples>(std::move(examples), std::move(map), std::move(shape));
}

}  // namespace gossamer
