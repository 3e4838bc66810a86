// Tolpegin, Truex, Gursoy, Liu: "Data poisoning attacks against federated learning systems", ESORICS 2020.
// Honest training on wrong labels: c - 1 - y in place of y, with c classes.
#include "client/attacks/methods.h"

namespace gossamer {
namespace {

class FlippedLabels final : public ExampleSet {
 public:
  explicit FlippedLabels(std::shared_ptr<const ExampleSet> examples) : examples_(std::move(examples)) {}
  std::int64_t size() const override { return examples_->size(); }
  const ExampleShape& shape() const override { return examples_->shape(); }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    examples_->gather(indices, features, labels);
    flip(indices.size(), labels);
  }
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    examples_->gather(indices, tokens, labels);
    flip(indices.size(), labels);
  }

 private:
  void flip(std::size_t examples, std::int64_t* labels) const {
    const std::span<std::int64_t> all(labels, examples * static_cast<std::size_t>(shape().labels));
    for (std::int64_t& label : all) label = label == kIgnoredLabel ? label : shape().classes - 1 - label;
  }

  std::shared_ptr<const ExampleSet> examples_;
};

class LabelFlip final : public Attack {
 public:
  std::shared_ptr<const ExampleSet> examples(std::shared_ptr<const ExampleSet> own) const override {
    return std::make_shared<FlippedLabels>(std::move(own));
  }
};

}  // namespace

std::unique_ptr<Attack> make_label_flip(const Options&) { return std::make_unique<LabelFlip>(); }

}  // namespace gossamer
