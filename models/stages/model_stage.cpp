// Adapts a Model to the interface ModelStage.
#include <torch/torch.h>

#include <algorithm>
#include <map>
#include <stdexcept>
#include <utility>

#include "models/kernels/channels_last.h"
#include "models/networks/network_model.h"
#include "models/stages/stage_models.h"
#include "models/stages/weight_stash.h"

namespace gossamer {
namespace {

template <class T>
at::Tensor copy_to_tensor(std::span<const T> values, at::IntArrayRef sizes) {
  if (std::ssize(values) != c10::multiply_integers(sizes))
    throw std::invalid_argument("a stage got " + std::to_string(values.size()) + " values, and expects " +
                                std::to_string(c10::multiply_integers(sizes)));
  at::Tensor tensor = at::empty(sizes, c10::CppTypeToScalarType<T>::value);
  std::ranges::copy(values, tensor.data_ptr<T>());
  return tensor;
}

class AutogradStage final : public ModelStage {
 public:
  AutogradStage(std::unique_ptr<Model> model, StageShape shape)
      : model_(std::move(model)),
        network_(dynamic_cast<NetworkModel*>(model_.get())),
        shape_(std::move(shape)) {}

  const StageShape& shape() const override { return shape_; }
  const std::shared_ptr<const ParameterLayout>& layout() const override { return model_->layout(); }
  std::span<float> values() override { return model_->values(); }

  // Allocates the gradient on first use, so that a stage that only predicts has none.
  std::span<float> gradient() override {
    if (gradient_.size() == layout()->parameter_count()) return gradient_;
    gradient_.assign(layout()->parameter_count(), 0.0F);
    for (std::size_t i = 0; i < model_->parameters().size(); ++i) {
      const TensorSpec& spec = layout()->tensors()[i];
      model_->parameters()[i].mutable_grad() =
          at::from_blob(gradient_.data() + spec.offset, spec.shape, at::kFloat);
    }
    return gradient_;
  }
  void clear_gradient() override { std::ranges::fill(gradient_, 0.0F); }

  void set_randomness(const Rng& rng) override { model_->set_randomness(rng); }
  void set_class_weights(const std::vector<float>& weights) override { model_->set_class_weights(weights); }

  std::span<const float> forward(const MicroBatch& batch, const StageInput& input) override {
    if (passes_.contains(batch.id)) throw std::invalid_argument("a micro-batch went forward twice");
    const at::AutoGradMode with_gradients(true);
    set_training(true);
    Pass pass{.input = input_tensor(input)};
    if (!shape_.is_first) pass.input.set_requires_grad(true);
    if (network_ != nullptr && batch.begins_batch_of > 0) network_->begin_batch(batch.begins_batch_of);
    if (batch.stash_version)
      pass.weights = stash_.copy(*batch.stash_version, values().first(layout()->parameter_count()));
    pass.output = model_->forward(pass.input);
    return store_result(passes_.emplace(batch.id, std::move(pass)).first->second.output);
  }

  float loss(std::uint64_t id, std::span<const std::int64_t> labels, float share) override {
    const at::AutoGradMode with_gradients(true);
    set_training(true);
    Pass& pass = find_pass(id);
    const at::Tensor loss = model_->loss(pass.output, copy_to_tensor(labels, {std::ssize(labels)}));
    pass.loss = share == 1 ? loss : loss * share;
    return loss.item<float>();
  }

  std::span<const float> backward(std::uint64_t id, std::span<const float> grad_output) override {
    const Pass pass = std::move(find_pass(id));
    passes_.erase(id);
    const at::Tensor& root = pass.loss.defined() ? pass.loss : pass.output;
    const at::Tensor grad_root =
        pass.loss.defined() ? at::Tensor() : copy_to_tensor(grad_output, root.sizes());
    gradient();
    if (root.requires_grad()) {
      const StashedPass stashed(values(), pass.weights.get());
      root.backward(grad_root);
    }
    if (shape_.is_first) return {};
    return store_result(pass.input.grad().defined() ? pass.input.grad() : at::zeros_like(pass.input));
  }

  void abandon() override { passes_.clear(); }

  std::span<const float> evaluate(const StageInput& input) override {
    const at::NoGradGuard no_grad;
    set_training(false);
    return store_result(model_->forward(input_tensor(input)));
  }

 private:
  struct Pass {
    at::Tensor input, output{}, loss{};
    std::shared_ptr<FloatBuffer> weights{};  // the stashed weights, or null
  };

  Pass& find_pass(std::uint64_t id) {
    const auto found = passes_.find(id);
    if (found == passes_.end()) throw std::invalid_argument("a micro-batch has not gone forward");
    return found->second;
  }

  at::Tensor input_tensor(const StageInput& input) const {
    if (input.examples < 1) throw std::invalid_argument("a stage got no examples");
    std::vector<std::int64_t> sizes = shape_.input;
    sizes.insert(sizes.begin(), input.examples);
    return input.tokens.empty() ? copy_to_tensor(input.floats, sizes) : copy_to_tensor(input.tokens, sizes);
  }

  std::span<const float> store_result(const at::Tensor& tensor) {
    result_ = channels_first(tensor.detach());
    return {result_.data_ptr<float>(), static_cast<std::size_t>(result_.numel())};
  }

  void set_training(bool training) {
    if (std::exchange(is_training_, training) != training) model_->set_training(training);
  }

  std::unique_ptr<Model> model_;
  NetworkModel* network_;  // model_ if it is a NetworkModel, or else null
  StageShape shape_;
  FloatBuffer gradient_;  // the parameters' grad() are views into it
  std::map<std::uint64_t, Pass> passes_;
  WeightStash stash_;
  at::Tensor result_;
  std::optional<bool> is_training_;
};

}  // namespace

std::unique_ptr<ModelStage> make_stage(std::unique_ptr<Model> model, StageShape shape) {
  return std::make_unique<AutogradStage>(std::move(model), std::move(shape));
}

}  // namespace gossamer
