#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/settings/configuration.h"
#include "pipeline/split/device.h"
#include "pipeline/split/edge.h"

// Split learning without libtorch: three blocks, each of which multiplies two values by one weight.
namespace gossamer::toy_split {

inline constexpr std::size_t kWidth = 2;

inline ModelOutline outline() {
  ModelOutline model{"the toy", {kWidth}, {}};
  for (const std::string name : {"a", "b", "c"})
    model.blocks.push_back({name, {{name + ".w", {1}, 0, 1, TensorRole::parameter}}, {kWidth}});
  return model;
}

// The loss of an example is half the square of the output that its label names.
class Scaling final : public ModelStage {
 public:
  explicit Scaling(BlockRange blocks)
      : layout_(std::make_shared<ParameterLayout>(outline().tensors(blocks))),
        values_(layout_->size(), 1.0F),
        gradient_(layout_->size()) {}

  const StageShape& shape() const override { return shape_; }
  const std::shared_ptr<const ParameterLayout>& layout() const override { return layout_; }
  std::span<float> values() override { return values_; }
  std::span<float> gradient() override { return gradient_; }
  void clear_gradient() override { std::ranges::fill(gradient_, 0.0F); }
  void set_randomness(const Rng&) override {}
  void set_class_weights(const std::vector<float>&) override {}
  void abandon() override {}

  std::span<const float> forward(const MicroBatch&, const StageInput& input) override {
    return evaluate(input);
  }
  std::span<const float> evaluate(const StageInput& input) override {
    output_.assign(input.floats.begin(), input.floats.end());
    for (float& value : output_) value *= factor();
    return output_;
  }
  float loss(std::uint64_t, std::span<const std::int64_t> labels, float share) override {
    delta_.assign(output_.size(), 0.0F);
    const auto examples = static_cast<float>(labels.size());
    float sum = 0;
    for (std::size_t i = 0; i < labels.size(); ++i) {
      const std::size_t at = i * kWidth + static_cast<std::size_t>(labels[i]);
      sum += output_[at] * output_[at] / 2;
      delta_[at] = share * output_[at] / examples;
    }
    return sum / examples;
  }
  std::span<const float> backward(std::uint64_t, std::span<const float> of_output) override {
    if (!of_output.empty()) delta_.assign(of_output.begin(), of_output.end());
    for (std::size_t i = 0; i < delta_.size(); ++i) {
      for (std::size_t k = 0; k < values_.size(); ++k) gradient_[k] += delta_[i] * output_[i] / values_[k];
      delta_[i] *= factor();
    }
    return delta_;
  }

 private:
  float factor() const {
    float product = 1;
    for (const float value : values_) product *= value;
    return product;
  }

  StageShape shape_{{kWidth}, {kWidth}};
  std::shared_ptr<const ParameterLayout> layout_;
  std::vector<float> values_, gradient_, output_, delta_;
};

// Batches of the example (1, 0) with the label 0.
class Ones final : public BatchSource {
 public:
  explicit Ones(std::vector<std::int64_t> batches) : batches_(std::move(batches)) {}

  std::int64_t examples() const override { return batches_.front(); }
  std::vector<std::int64_t> begin(Round, std::int64_t) override { return batches_; }
  LabelledInput next(std::int64_t examples) override {
    labels_.assign(static_cast<std::size_t>(examples), 0);
    features_.assign(labels_.size() * kWidth, 0.0F);
    for (std::size_t i = 0; i < labels_.size(); ++i) features_[i * kWidth] = 1;
    return {{examples, features_}, labels_};
  }

 private:
  std::vector<std::int64_t> batches_, labels_;
  std::vector<float> features_;
};

inline Options options_with(const std::map<std::string, std::string>& keys) {
  static const auto schema = full_schema();
  Options options(schema);
  options.set("split.cut", "a");
  for (const auto& [key, value] : keys) options.set(key, value);
  resolve(options);
  return options;
}

// A device and its edge in round 1, from the weights (1, 0.5, 2).
struct Pair {
  explicit Pair(const std::map<std::string, std::string>& keys,
                const std::vector<std::int64_t>& batches = {1})
      : options(options_with(keys)),
        plan(options, outline(), {.kind = FeatureKind::reals, .features = {kWidth}, .classes = kWidth}),
        edge(options, plan, whole, [this] { return std::make_unique<Scaling>(plan.upper); }),
        device(options, plan, stages(), [batches](ClientId) { return std::make_unique<Ones>(batches); }) {
    edge.open(0, 1, model);
  }

  DeviceStages stages() const {
    return {std::make_unique<Scaling>(plan.lower),
            plan.head ? std::make_unique<Scaling>(*plan.head) : nullptr, nullptr};
  }
  std::optional<Result<Update>> train(const AskEdge& ask) {
    FloatBuffer part(plan.device_layout->size());
    ModelPartMap(*plan.device_layout, *whole).copy_to_part(model.values, part);
    return device.train({.client = 0, .round = 1, .model = SharedFloats::of(std::move(part))}, ask);
  }
  AskEdge direct() {
    return [this](const Frame& question) { return edge.answer(question); };
  }

  const std::shared_ptr<const ParameterLayout> whole =
      std::make_shared<ParameterLayout>(outline().tensors({0, 3}));
  const SharedFloats model = SharedFloats::of({1, 0.5F, 2});
  const Options options;
  const SplitPlan plan;
  SplitEdge edge;
  SplitDevice device;
};

}  // namespace gossamer::toy_split
