#include "datasets/splits/test_part.h"

#include <utility>

namespace gossamer {
namespace {

class TestPart final : public ExampleSet {
 public:
  TestPart(std::shared_ptr<const ExampleSet> test, std::int64_t first, std::int64_t step)
      : test_(std::move(test)), first_(first), step_(step) {}

  std::int64_t size() const override {
    return first_ >= test_->size() ? 0 : (test_->size() - first_ - 1) / step_ + 1;
  }
  const ExampleShape& shape() const override { return test_->shape(); }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    test_->gather(indices_in_test(indices), features, labels);
  }
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    test_->gather(indices_in_test(indices), tokens, labels);
  }
  Origin origin(std::int64_t index) const override { return test_->origin(first_ + index * step_); }

 private:
  std::vector<std::int64_t> indices_in_test(std::span<const std::int64_t> indices) const {
    std::vector<std::int64_t> there;
    there.reserve(indices.size());
    for (const std::int64_t index : indices) there.push_back(first_ + index * step_);
    return there;
  }

  std::shared_ptr<const ExampleSet> test_;
  std::int64_t first_, step_;
};

}  // namespace

std::shared_ptr<const ExampleSet> test_part(std::shared_ptr<const ExampleSet> test, ClientId client,
                                            std::int64_t clients) {
  return std::make_shared<TestPart>(std::move(test), client, clients);
}

}  // namespace gossamer
