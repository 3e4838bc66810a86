#include "datasets/leaf/last_labels.h"

#include <utility>

#include "datasets/wrappers/wrapped_data.h"

namespace gossamer {
namespace {

class LastLabelExamples final : public ExampleSet {
 public:
  explicit LastLabelExamples(std::shared_ptr<const ExampleSet> texts)
      : texts_(std::move(texts)), shape_(texts_->shape()) {
    shape_.labels = 1;
  }

  std::int64_t size() const override { return texts_->size(); }
  const ExampleShape& shape() const override { return shape_; }
  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    const auto width = static_cast<std::size_t>(texts_->shape().labels);
    std::vector<std::int64_t> all(indices.size() * width);
    texts_->gather(indices, tokens, all.data());
    for (std::size_t i = 0; i < indices.size(); ++i) labels[i] = all[(i + 1) * width - 1];
  }

 private:
  std::shared_ptr<const ExampleSet> texts_;
  ExampleShape shape_;
};

class LastLabelData final : public WrappedData {
 public:
  explicit LastLabelData(std::unique_ptr<FederatedData> data)
      : WrappedData(std::move(data)), shape_(data_->shape()) {
    shape_.labels = 1;
  }

  const ExampleShape& shape() const override { return shape_; }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    return std::make_shared<LastLabelExamples>(data_->client(client));
  }
  std::shared_ptr<const ExampleSet> test() const override {
    return std::make_shared<LastLabelExamples>(data_->test());
  }
  std::shared_ptr<const ExampleSet> test_of(ClientId client) const override {
    return std::make_shared<LastLabelExamples>(data_->test_of(client));
  }

 private:
  ExampleShape shape_;
};

}  // namespace

std::unique_ptr<FederatedData> with_last_labels(std::unique_ptr<FederatedData> data) {
  return std::make_unique<LastLabelData>(std::move(data));
}

}  // namespace gossamer
