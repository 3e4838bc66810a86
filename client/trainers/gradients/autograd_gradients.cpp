#include <torch/torch.h>

#include <algorithm>
#include <utility>

#include "client/trainers/gradients/autograd_pass.h"
#include "client/trainers/gradients/early_gradients.h"
#include "client/trainers/gradients/gradients.h"
#include "client/trainers/objective/objective.h"
#include "gpu/libtorch/autocast.h"

namespace gossamer {
namespace {

at::Tensor& dense_gradient(const at::Tensor& parameter) {
  at::Tensor& gradient = parameter.mutable_grad();
  if (gradient.defined() && gradient.is_sparse()) gradient = gradient.to_dense();
  return gradient;
}

// Gradients are undefined before each backward pass, so that autograd hands its own tensors over instead of
// adding to ours: faster than accumulating into one flat gradient.
class AutogradGradients final : public Gradients {
 public:
  explicit AutogradGradients(Model& model) : model_(model), pass_(model, Precision::float32), early_(model) {}

  LossValue compute(const at::Tensor& features, const at::Tensor& labels, float share, bool add) override {
    const AutogradPass::Losses losses = pass_.forward(features, labels, share, add);
    losses.minimised.backward();
    return LossValue(losses.reported);
  }

  void learn_from(at::Tensor probabilities, float weight) override {
    pass_.learn_from(std::move(probabilities), weight);
  }

  // Autograd reads weights in its own order, so they stay as they are until its end.
  LossValue compute_through(const at::Tensor& features, const at::Tensor& labels, float share,
                            GradientFlow& flow) override {
    flow.before_use(0, model_.layout()->parameter_count());
    const AutogradPass::Losses losses = pass_.forward(features, labels, share, false);
    early_.backward(losses.minimised, flow, [&](std::size_t i, const at::Tensor& gradient, bool) {
      const TensorSpec& spec = model_.layout()->tensors()[i];
      gradient.defined() ? flow.copy_in(spec, {gradient.contiguous().data_ptr<float>(), spec.size})
                         : flow.skip(spec);
    });
    return LossValue(losses.reported);
  }

  void give(GradientFlow& flow) override { give_whole(*this, model_, flow); }

  Floats of(std::size_t i) override {
    at::Tensor& gradient = dense_gradient(model_.parameters()[i]);
    if (!gradient.defined()) return {};
    if (!gradient.is_contiguous()) gradient = gradient.contiguous();
    return {gradient.data_ptr<float>(), static_cast<std::size_t>(gradient.numel()), nullptr};
  }

 private:
  Model& model_;
  AutogradPass pass_;
  EarlyGradients early_;
};

}  // namespace

AutogradPass::Losses AutogradPass::forward(const at::Tensor& features, const at::Tensor& labels, float share,
                                           bool add) {
  if (!add) {
    for (at::Tensor& parameter : model_.parameters()) parameter.mutable_grad().reset();
  }
  const Autocast autocast(precision_);
  Objective* const own = model_.objective();
  const at::Tensor logits = own != nullptr ? own->forward(model_, features) : model_.forward(features);
  const at::Tensor loss =
      own != nullptr ? own->loss(model_, features, logits, labels) : model_.loss(logits, labels);
  at::Tensor whole = loss;
  if (probabilities_.defined())
    whole = loss - (probabilities_ * at::log_softmax(logits, 1)).sum() *
                       (weight_ / static_cast<float>(logits.size(0)));
  return {loss, share == 1 ? whole : whole * share};
}

void AutogradPass::learn_from(at::Tensor probabilities, float weight) {
  probabilities_ = std::move(probabilities);
  weight_ = weight;
}

at::Tensor take_gradient(const at::Tensor& parameter) { return std::exchange(dense_gradient(parameter), {}); }

void give_whole(Gradients& gradients, Model& model, GradientFlow& flow) {
  for (std::size_t i = model.parameters().size(); i-- > 0;) {
    const TensorSpec& spec = model.layout()->tensors()[i];
    const std::span<const float> gradient = gradients.of(i).host();
    if (!gradient.empty()) {
      flow.copy_in(spec, gradient);
    } else {
      flow.skip(spec);
    }
  }
}

std::unique_ptr<Gradients> make_autograd_gradients(Model& model) {
  return std::make_unique<AutogradGradients>(model);
}

}  // namespace gossamer
