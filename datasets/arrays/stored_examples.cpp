#include "datasets/arrays/stored_examples.h"

#include <utility>

#include "core/errors/data_error.h"
#include "core/system/input_memory.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"

namespace gossamer {
namespace {

void move_channels_first(std::span<float> image, std::size_t channels) {
  const std::vector<float> mixed(image.begin(), image.end());
  auto next = image.begin();
  for (std::size_t channel = 0; channel < channels; ++channel) {
    for (std::size_t i = channel; i < mixed.size(); i += channels) *next++ = mixed[i];
  }
}

class StoredExamples final : public FileExamples {
 public:
  StoredExamples(ArrayFeatures features, ArrayTargets targets, std::shared_ptr<PassResults> passes)
      : FileExamples(features.shape, features.examples, std::exchange(targets.labels, {}), std::move(passes)),
        inputs_(std::move(features.stored)),
        may_miss_(features.may_miss),
        targets_(std::move(targets)) {
    for (const auto& input : inputs_) {
      const std::vector<std::int64_t>& extents = input->array().shape;
      rows_.push_back({"", {extents.begin() + 1, extents.end()}});
    }
  }

  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    with_data_errors([&] {
      for (const std::int64_t index : indices) {
        for (std::size_t i = 0; i < inputs_.size(); ++i) features += read_input(i, index, features);
        labels = read_labels(index, labels);
      }
      for (const auto& input : inputs_) input->check_unchanged();
      if (targets_.stored) targets_.stored->check_unchanged();
    });
  }

 private:
  std::int64_t read_input(std::size_t i, std::int64_t index, float* features) const {
    const std::int64_t width = product_of(rows_[i].extents);
    const std::span<float> values(features, static_cast<std::size_t>(width));
    inputs_[i]->read(index * width, values, {.pixels = true, .gaps = may_miss_});
    // Moves the channels first, unless a user-registered data set has declared its shape with them last.
    if (has_channels_last(rows_[i]) && rows_[i].extents != shape_.features)
      move_channels_first(values, static_cast<std::size_t>(rows_[i].extents.back()));
    return width;
  }

  std::int64_t* read_labels(std::int64_t index, std::int64_t* into) const {
    if (!targets_.stored) return std::copy_n(labels().begin() + index * shape_.labels, shape_.labels, into);
    std::vector<float> values(static_cast<std::size_t>(shape_.labels));
    targets_.stored->read(index * shape_.labels, values, {});
    const std::vector<std::int32_t> own = targets_.to_labels(values);
    if (const std::int32_t most = std::ranges::max(own); !shape_.has_numbers() && most >= shape_.classes)
      throw FileError(targets_.stored->name() + ": example " + std::to_string(index) + " has the label " +
                      std::to_string(most) +
                      "; expected less than data.classes = " + std::to_string(shape_.classes));
    return std::ranges::copy(own, into).out;
  }

  std::vector<std::shared_ptr<const StoredArray>> inputs_;
  bool may_miss_;
  ArrayTargets targets_;
  std::vector<InputArray> rows_;  // the shape of one example, per input
};

}  // namespace

void check_stored_examples(const std::string& file, std::int64_t examples, const ExampleShape& shape) {
  if (examples > INT32_MAX)
    throw FileError(file + ": " + std::to_string(examples) + " examples; expected fewer than 2^31");
  constexpr std::int64_t kBytesEach = 16;  // bytes per example for splits' indices, and per value for copies
  require_memory(file + ", with " + std::to_string(examples) + " examples of " +
                     std::to_string(shape.feature_count()) + " values",
                 kBytesEach * static_cast<std::uint64_t>(examples + shape.feature_count() + shape.labels));
}

std::shared_ptr<const ExampleSet> make_stored_examples(ArrayFeatures features, ArrayTargets targets,
                                                       std::shared_ptr<PassResults> passes) {
  check_stored_examples(features.stored.front()->name(), features.examples, features.shape);
  return std::make_shared<const StoredExamples>(std::move(features), std::move(targets), std::move(passes));
}

}  // namespace gossamer
