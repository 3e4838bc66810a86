#include <torch/torch.h>

#include <algorithm>
#include <utility>

#include "client/trainers/gradients/device_gradients.h"
#include "client/trainers/gradients/early_gradients.h"
#include "client/trainers/gradients/gradients.h"
#include "client/trainers/objective/objective.h"
#include "models/on_device.h"

namespace gossamer {
namespace {

// Gradients are undefined before each backward pass, so that autograd hands its own tensors over instead of
// adding to ours: faster than accumulating into one flat gradient.
class AutogradGradients final : public Gradients {
 public:
  AutogradGradients(Model& model, Precision precision) : model_(model), precision_(precision), early_(model) {}

  float compute(const at::Tensor& features, const at::Tensor& labels, float share, bool add) override {
    const Losses losses = forward(features, labels, share, add);
    losses.minimised.backward();
    return losses.reported.item<float>();
  }

  void learn_from(at::Tensor probabilities, float weight) override {
    probabilities_ = std::move(probabilities);
    weight_ = weight;
  }

  // Autograd reads weights in its own order, so they stay as they are until its end.
  float compute_through(const at::Tensor& features, const at::Tensor& labels, float share,
                        GradientFlow& flow) override {
    flow.before_use(0, model_.layout()->parameter_count());
    if (flow.overlaps()) {
      const Losses losses = forward(features, labels, share, false);
      early_.backward(losses.minimised, flow);
      return losses.reported.item<float>();
    }
    const float loss = compute(features, labels, share, false);
    give_whole(*this, model_, flow);
    return loss;
  }

  std::span<float> of(std::size_t i) override {
    at::Tensor& gradient = dense_gradient(model_.parameters()[i]);
    if (!gradient.defined()) return {};
    if (!gradient.is_contiguous()) gradient = gradient.contiguous();
    return {gradient.data_ptr<float>(), static_cast<std::size_t>(gradient.numel())};
  }

 private:
  struct Losses {
    at::Tensor reported, minimised;
  };

  Losses forward(const at::Tensor& features, const at::Tensor& labels, float share, bool add) {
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

  Model& model_;
  Precision precision_;
  EarlyGradients early_;
  at::Tensor probabilities_;
  float weight_ = 0;
};

}  // namespace

at::Tensor& dense_gradient(const at::Tensor& parameter) {
  at::Tensor& gradient = parameter.mutable_grad();
  if (gradient.defined() && gradient.is_sparse()) gradient = gradient.to_dense();
  return gradient;
}

void give_whole(Gradients& gradients, Model& model, GradientFlow& flow) {
  for (std::size_t i = model.parameters().size(); i-- > 0;) {
    const TensorSpec& spec = model.layout()->tensors()[i];
    const std::span<const float> gradient = gradients.of(i);
    if (!gradient.empty()) {
      flow.copy_in(spec, gradient);
    } else {
      flow.skip(spec);
    }
  }
}

std::unique_ptr<Gradients> make_autograd_gradients(Model& model) {
  return make_autograd_gradients(model, Precision::float32);
}

std::unique_ptr<Gradients> make_autograd_gradients(Model& model, Precision precision) {
  return std::make_unique<AutogradGradients>(model, precision);
}

}  // namespace gossamer
