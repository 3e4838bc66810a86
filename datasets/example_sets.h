#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "datasets/dataset.h"
#include "datasets/partitions/partition.h"
#include "datasets/preparation/standardized.h"

namespace gossamer {

// Bytes as they came from a file, of which the values start at `offset` (behind a header), so that a large
// file is held once and not copied.
struct PixelBytes {
  std::vector<std::uint8_t> bytes;
  std::size_t offset = 0;

  std::span<const std::uint8_t> values() const { return std::span(bytes).subspan(offset); }
};

// Writes values / 255.
void pixels_to_floats(std::span<const std::uint8_t> pixels, float* floats);

// Examples whose features are bytes. Requires shape.feature_count() pixels per shape.labels labels.
class PixelExamples final : public ExampleSet {
 public:
  PixelExamples(ExampleShape shape, PixelBytes pixels, std::vector<std::int32_t> labels);
  std::int64_t size() const override { return std::ssize(labels_) / shape_.labels; }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override;
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override;
  std::span<const std::int32_t> labels() const { return labels_; }

 private:
  ExampleShape shape_;
  PixelBytes pixels_;
  std::vector<std::int32_t> labels_;
};

// Examples whose features are floats. Requires shape.feature_count() values per shape.labels labels.
class RealExamples final : public ExampleSet {
 public:
  RealExamples(ExampleShape shape, std::vector<float> values, std::vector<std::int32_t> labels);
  std::int64_t size() const override { return std::ssize(labels_) / shape_.labels; }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override;
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override;
  std::span<const std::int32_t> labels() const { return labels_; }

 private:
  ExampleShape shape_;
  std::vector<float> values_;
  std::vector<std::int32_t> labels_;
};

// Windows of a text: the example at start s is the tokens s .. s + window - 1, and its labels are the tokens
// one further. Requires that every start + window is a position of the text.
class TokenExamples final : public ExampleSet {
 public:
  TokenExamples(ExampleShape shape, std::shared_ptr<const std::vector<std::uint8_t>> tokens,
                std::vector<std::uint32_t> starts);
  std::int64_t size() const override { return static_cast<std::int64_t>(starts_.size()); }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override;
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override;

 private:
  ExampleShape shape_;
  std::shared_ptr<const std::vector<std::uint8_t>> tokens_;
  std::vector<std::uint32_t> starts_;
};

// Examples that exist as a whole, divided among clients: a client's set is a list of indices into the shared
// examples.
class DividedData final : public FederatedData {
 public:
  // `scale`: by which the features of both were standardized, if they were.
  DividedData(std::shared_ptr<const ExampleSet> train, std::shared_ptr<const ExampleSet> test,
              Division division, std::shared_ptr<const FeatureScale> scale = nullptr);
  const ExampleShape& shape() const override { return train_->shape(); }
  std::int64_t clients() const override { return division_->clients(); }
  std::int64_t examples(ClientId client) const override {
    return static_cast<std::int64_t>(division_->of(client).size());
  }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override;
  std::shared_ptr<const ExampleSet> test() const override { return test_; }
  Preparation preparation(std::optional<ClientId> client) const override;
  const std::shared_ptr<const Division>& division() const { return division_; }

 private:
  std::shared_ptr<const ExampleSet> train_;
  std::shared_ptr<const ExampleSet> test_;
  std::shared_ptr<const Division> division_;
  std::shared_ptr<const FeatureScale> scale_;
};

// The examples of one set after those of another: sets of numbers, with as many labels and features.
class JoinedExamples final : public ExampleSet {
 public:
  // Requires at least one set, and no empty one.
  JoinedExamples(ExampleShape shape, std::vector<std::shared_ptr<const ExampleSet>> sets);
  std::int64_t size() const override { return ends_.back(); }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override;
  using ExampleSet::gather;
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override;
  Origin origin(std::int64_t index) const override;
  void gather_crop(std::int64_t index, const RandomCrop& crop, float* features,
                   std::int64_t* labels) const override;

 private:
  std::pair<const ExampleSet*, std::int64_t> locate(std::int64_t index) const;

  ExampleShape shape_;
  std::vector<std::shared_ptr<const ExampleSet>> sets_;
  std::vector<std::int64_t> ends_;  // of each set, as an index into all
};

// Shows the features of each example in turn. Requires numbers, not tokens.
void for_each_example(const ExampleSet& examples, const std::function<void(std::span<const float>)>& see);

// Some examples of a set, in this order.
std::shared_ptr<const ExampleSet> pick(std::shared_ptr<const ExampleSet> whole,
                                       std::vector<std::uint32_t> indices);

}  // namespace gossamer
