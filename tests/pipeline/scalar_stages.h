#pragma once

#include <map>
#include <stdexcept>
#include <utility>

#include "engine/stages/pipeline_run.h"

namespace gossamer {

// y = w * x per example. The loss of the last stage is (y - label)^2 / 2.
class ScalarStage final : public ModelStage {
 public:
  ScalarStage(const ModelOutline& model, BlockRange blocks, float weight)
      : shape_{{1}, {1}, blocks.first == 0, blocks.end == model.blocks.size()},
        layout_(std::make_shared<ParameterLayout>(model.tensors({blocks.first, blocks.first + 1}))),
        weight_(weight) {}

  const StageShape& shape() const override { return shape_; }
  const std::shared_ptr<const ParameterLayout>& layout() const override { return layout_; }
  std::span<float> values() override { return {&weight_, 1}; }
  std::span<float> gradient() override { return {&gradient_, 1}; }
  void clear_gradient() override { gradient_ = 0; }
  void set_randomness(const Rng&) override {}
  void set_class_weights(const std::vector<float>&) override {}
  void abandon() override { passes_.clear(); }

  std::span<const float> evaluate(const StageInput& input) override { return times(input.floats, weight_); }
  std::span<const float> forward(const MicroBatch& batch, const StageInput& input) override {
    Pass& pass = passes_[batch.id];
    pass.input.assign(input.floats.begin(), input.floats.end());
    if (batch.stash_version) pass.stashed = weight_;
    return evaluate(input);
  }
  float loss(std::uint64_t id, std::span<const std::int64_t> labels, float share) override {
    Pass& pass = passes_.at(id);
    if (labels.size() != pass.input.size()) throw std::invalid_argument("another number of labels");
    const auto count = static_cast<float>(labels.size());
    float loss = 0;
    for (std::size_t i = 0; i < labels.size(); ++i) {
      const float error = weight_ * pass.input[i] - static_cast<float>(labels[i]);
      pass.of_loss.push_back(share * error / count);
      loss += error * error / 2 / count;
    }
    return loss;
  }
  std::span<const float> backward(std::uint64_t id, std::span<const float> of_output) override {
    const Pass pass = std::move(passes_.extract(id).mapped());
    if (shape_.is_last) of_output = pass.of_loss;
    for (std::size_t i = 0; i < pass.input.size(); ++i) gradient_ += of_output[i] * pass.input[i];
    return times(of_output, pass.stashed.value_or(weight_));
  }

 private:
  struct Pass {
    std::vector<float> input, of_loss;
    std::optional<float> stashed;
  };
  std::span<const float> times(std::span<const float> values, float factor) {
    result_.assign(values.begin(), values.end());
    for (float& value : result_) value *= factor;
    return result_;
  }

  StageShape shape_;
  std::shared_ptr<const ParameterLayout> layout_;
  float weight_, gradient_ = 0;
  std::map<std::uint64_t, Pass> passes_;
  std::vector<float> result_;
};

// Each example of pipeline p is x = 1 with the label p.
class ScalarSource final : public BatchSource {
 public:
  ScalarSource(ClientId pipeline, std::vector<std::int64_t> batches)
      : pipeline_(pipeline), batches_(std::move(batches)) {}

  std::int64_t examples() const override { return 10 * (pipeline_ + 1); }
  std::vector<std::int64_t> begin(Round, std::int64_t) override { return batches_; }
  LabelledInput next(std::int64_t examples) override {
    inputs_.assign(static_cast<std::size_t>(examples), 1);
    labels_.assign(inputs_.size(), pipeline_);
    return {{examples, inputs_}, labels_};
  }

 private:
  ClientId pipeline_;
  std::vector<std::int64_t> batches_, labels_;
  std::vector<float> inputs_;
};

// One scalar block per stage.
class ScalarHost : public PipelineHost {
 public:
  // `work`: each block's multiplications; empty: equal ones.
  ScalarHost(std::vector<float> first_weights, std::vector<std::int64_t> batches,
             const std::vector<std::int64_t>& work = {})
      : weights(std::move(first_weights)), batches_(std::move(batches)), model_{"scalars", {1}, {}} {
    for (std::size_t i = 0; i < weights.size(); ++i) {
      const std::string name = std::to_string(i);
      model_.blocks.push_back(
          {name, {{name + ".weight", {1}, 0, 1, TensorRole::parameter}}, {1}, work.empty() ? 1 : work[i]});
    }
  }

  const ModelOutline& outline() const override { return model_; }
  std::unique_ptr<ModelStage> make_stage(ClientId, BlockRange blocks) override {
    return std::make_unique<ScalarStage>(model_, blocks, weights[blocks.first]);
  }
  std::unique_ptr<BatchSource> make_source(ClientId pipeline) override {
    return std::make_unique<ScalarSource>(pipeline, batches_);
  }
  Evaluation evaluate(const Predict& predict) override {
    const float one = 1;
    return {static_cast<double>(predict({1, {&one, 1}})[0]), 0, 1};
  }
  std::string save(const GatherWeights& gather, const std::filesystem::path&) override {
    gather([&](BlockRange stage, std::size_t, std::span<const float> values) {
      weights[stage.first] = values[0];
    });
    return sha256(weights);
  }
  void draw(const Timeline& drawn, const RunFolder&) override { timeline = drawn; }

  std::vector<float> weights;  // the first ones, and then the saved ones
  Timeline timeline;

 private:
  std::vector<std::int64_t> batches_;
  ModelOutline model_;
};

}  // namespace gossamer
