#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "datasets/dataset.h"

namespace gossamer {

// A view of a set of numeric examples that applies a function to each gathered batch.
class MappedExamples final : public ExampleSet {
 public:
  // Changes `count` gathered examples in place. Must be thread-safe.
  using Map = std::function<void(std::size_t count, float* features, std::int64_t* labels)>;
  // Pass `shape` only if it differs from that of `examples`.
  MappedExamples(std::shared_ptr<const ExampleSet> examples, Map map, std::optional<ExampleShape> shape = {})
      : examples_(std::move(examples)), map_(std::move(map)), shape_(std::move(shape)) {}

  std::int64_t size() const override { return examples_->size(); }
  const ExampleShape& shape() const override { return shape_ ? *shape_ : examples_->shape(); }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    examples_->gather(indices, features, labels);
    map_(indices.size(), features, labels);
  }
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override {
    auto examples = examples_->copy(indices);
    return examples ? std::make_shared<MappedExamples>(std::move(examples), map_, shape_) : nullptr;
  }
  Origin origin(std::int64_t index) const override { return examples_->origin(index); }
  void gather_crop(std::int64_t index, const RandomCrop& crop, float* features,
                   std::int64_t* labels) const override {
    examples_->gather_crop(index, crop, features, labels);
    map_(1, features, labels);
  }

 private:
  std::shared_ptr<const ExampleSet> examples_;
  Map map_;
  std::optional<ExampleShape> shape_;
};

}  // namespace gossamer
