#include "client/evaluator.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "client/confusion_matrix.h"
#include "tests/models/support.h"

namespace gossamer {
namespace {

using testing::batch_of;
using testing::make;
using testing::shape_for;

// Examples of testing::batch_of(), by index.
class Examples final : public ExampleSet {
 public:
  Examples(ExampleShape shape, std::int64_t count)
      : shape_(std::move(shape)), batch_(batch_of(shape_, count)) {}
  std::int64_t size() const override { return batch_.features.size(0); }
  const ExampleShape& shape() const override { return shape_; }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    copy_rows(batch_.features, indices, shape_.feature_count(), features);
    copy_rows(batch_.labels, indices, shape_.labels, labels);
  }
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    copy_rows(batch_.features, indices, shape_.feature_count(), tokens);
    copy_rows(batch_.labels, indices, shape_.labels, labels);
  }
  const testing::Batch& batch() const { return batch_; }

 private:
  template <class T>
  static void copy_rows(const at::Tensor& tensor, std::span<const std::int64_t> indices, std::int64_t width,
                   T* out) {
    for (std::int64_t index : indices) out = std::copy_n(tensor.data_ptr<T>() + index * width, width, out);
  }
  ExampleShape shape_;
  testing::Batch batch_;
};

class EveryModelEvaluated : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(Models, EveryModelEvaluated, ::testing::ValuesIn(models().names()),
                         [](const auto& test) { return test.param; });

TEST_P(EveryModelEvaluated, AgreesWithOneForwardPass) {
  const ExampleShape shape = shape_for(GetParam());
  constexpr std::int64_t kExamples = 11;
  const auto examples = std::make_shared<Examples>(shape, kExamples);
  const auto reference = make(GetParam(), "3");
  reference->set_training(false);
  const at::Tensor logits = reference->forward(examples->batch().features).detach();
  const double loss = reference->loss(logits, examples->batch().labels).item<double>();
  const auto correct = (logits.argmax(1) == examples->batch().labels).sum().item<std::int64_t>();

  const std::vector<float> before(reference->values().begin(), reference->values().end());
  const auto model = make(GetParam(), "4"), same = make(GetParam(), "4");
  const Evaluation whole = Evaluator(*model, examples).evaluate(reference->values());
  EXPECT_EQ(whole.count, kExamples * shape.labels);
  EXPECT_EQ(whole.correct, correct);
  EXPECT_NEAR(whole.loss(), loss, 1e-5);
  // It reads the values where they lie, and then the replica has its own again.
  EXPECT_TRUE(std::ranges::equal(reference->values(), before));
  EXPECT_TRUE(std::ranges::equal(model->values(), same->values()));
  EXPECT_EQ(model->parameters().front().data_ptr<float>(), model->values().data());
}

// As a server's, which holds nothing but the versions that its coordinator has.
TEST_P(EveryModelEvaluated, NeedsNoValuesOfTheModelsOwn) {
  const auto examples = std::make_shared<Examples>(shape_for(GetParam()), 11);
  const auto reference = make(GetParam(), "3"), model = make(GetParam(), "4");
  Evaluator evaluator(*model, examples);
  const Evaluation with = evaluator.evaluate(reference->values());
  model->drop_values();
  const Evaluation without = evaluator.evaluate(reference->values());
  EXPECT_EQ(with.loss(), without.loss());
  EXPECT_EQ(with.correct, without.correct);
}

TEST(Evaluator, BatchesAddUpToTheWholeBitForBit) {
  const auto examples = std::make_shared<Examples>(shape_for("mlp"), 2 * Evaluator::kBatch + 17);
  const auto model = make("mlp");
  Evaluator evaluator(*model, examples);
  ASSERT_EQ(evaluator.batches(), 3);
  const Evaluation whole = evaluator.evaluate();
  const auto replica = make("mlp", "5");
  Evaluator other(*replica, examples);
  other.load(model->values());
  Evaluation sum = evaluator.evaluate_batch(0);
  sum += other.evaluate_batch(1);
  sum += evaluator.evaluate_batch(2);
  EXPECT_EQ(sum.loss_sum, whole.loss_sum);
  EXPECT_EQ(sum.correct, whole.correct);
  EXPECT_EQ(sum.count, examples->size());
}

TEST(Evaluator, LeavesTheModelReadyToTrain) {
  const auto examples = std::make_shared<Examples>(shape_for("resnet18"), 4);
  const auto used = make("resnet18");
  const auto fresh = make("resnet18");
  Evaluator(*used, examples).evaluate(fresh->values());
  EXPECT_TRUE(std::equal(used->values().begin(), used->values().end(), fresh->values().begin()));
  EXPECT_EQ(testing::step(*used, examples->batch(), 0.1F), testing::step(*fresh, examples->batch(), 0.1F));
  EXPECT_TRUE(std::equal(used->values().begin(), used->values().end(), fresh->values().begin()));
}

TEST(Evaluator, RefusesValuesOfAnotherModel) {
  const auto model = make("mlp");
  const std::vector<float> values(10);
  EXPECT_THROW(Evaluator(*model, std::make_shared<Examples>(shape_for("mlp"), 4)).evaluate(values),
               std::logic_error);
}

TEST(ConfusionMatrix, CountsEachClass) {
  ConfusionMatrix matrix(3);
  matrix.add(at::tensor({2.F, 1.F, 0.F, 0.F, 3.F, 1.F, 5.F, 5.F, 1.F}).view({3, 3}),
             at::tensor({0, 0, 1}, at::kLong));
  matrix.add(at::tensor({9.F, 1.F, 0.F}).view({1, 3}), at::tensor({0}, at::kLong));
  EXPECT_EQ(matrix.count(0, 0), 2);
  EXPECT_EQ(matrix.count(0, 1), 1);
  EXPECT_EQ(matrix.count(1, 0), 1);  // the first of equals
  EXPECT_EQ(matrix.examples(0), 3);
  EXPECT_EQ(matrix.predictions(0), 3);
  EXPECT_DOUBLE_EQ(*matrix.recall(0), 2.0 / 3);
  EXPECT_DOUBLE_EQ(*matrix.precision(0), 2.0 / 3);
  EXPECT_EQ(matrix.recall(1), 0);
  EXPECT_FALSE(matrix.recall(2));
  EXPECT_FALSE(matrix.precision(2));
  const std::string text = to_text(matrix);
  EXPECT_THAT(text, ::testing::HasSubstr("    0         3  0.6667     0.6667\n"));
  EXPECT_THAT(text, ::testing::HasSubstr("    2         0       -          -\n"));
  EXPECT_THAT(text, ::testing::HasSubstr(" mean            0.3333     0.3333\n"));
  EXPECT_THAT(text, ::testing::HasSubstr("class  0  1  2\n    0  2  1  0\n    1  1  0  0\n"));
}

// A diverged model is never right.
TEST(Evaluator, NothingIsCorrectBesideNotANumber) {
  const auto examples = std::make_shared<Examples>(shape_for("logistic"), 50);
  const auto model = make("logistic");
  Evaluator evaluator(*model, examples);
  ASSERT_GT(evaluator.evaluate().correct, 0);
  std::ranges::fill(model->values(), std::numeric_limits<float>::quiet_NaN());
  const Evaluation outcome = evaluator.evaluate();
  EXPECT_EQ(outcome.correct, 0);
  EXPECT_TRUE(std::isnan(outcome.loss()));
}

}  // namespace
}  // namespace gossamer
