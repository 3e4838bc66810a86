#include "client/trainers/gradients/device_gradients.h"

#include <torch/torch.h>

#include <algorithm>
#include <map>
#include <vector>

#include "client/device.h"
#include "models/on_device.h"

namespace gossamer {
namespace {

class DeviceGradients final : public Gradients {
 public:
  DeviceGradients(Model& model, at::Device device, Precision precision)
      : model_(model),
        device_(device),
        precision_(precision),
        autograd_(make_autograd_gradients(model, precision)),
        gradients_(model.parameters().size()) {}

  float compute(const at::Tensor& features, const at::Tensor& labels, float share, bool add) override {
    const OnDevice there(model_, device_, precision_);
    // Copies the weights to notice if the pass changes them, as an embedding with max_norm does.
    const at::Tensor before = there.weights().clone();
    const float loss = autograd_->compute(features.to(device_), labels.to(device_), share, false);
    if (!add) std::ranges::fill(gradients_, at::Tensor());
    std::vector<at::Tensor> fresh;
    for (const at::Tensor& parameter : model_.parameters()) fresh.push_back(dense_gradient(parameter));
    fresh = there.copy_to_host(std::move(fresh), before);
    for (std::size_t i = 0; i < gradients_.size(); ++i) {
      if (fresh[i].defined())
        gradients_[i] = gradients_[i].defined() ? gradients_[i].add_(fresh[i]) : fresh[i];
    }
    return loss;
  }

  void learn_from(at::Tensor probabilities, float weight) override {
    autograd_->learn_from(probabilities.defined() ? probabilities.to(device_) : probabilities, weight);
  }

  std::span<float> of(std::size_t i) override { return float_span(gradients_[i]); }

  // Sends dense layers as factors from a GPU too, since all peers must use the same form for each layer.
  float compute_through(const at::Tensor& features, const at::Tensor& labels, float share,
                        GradientFlow& flow) override {
    flow.before_use(0, model_.layout()->parameter_count());
    const float loss = compute(features, labels, share, false);
    if (model_.stack().empty()) {
      give_whole(*this, model_, flow);
      return loss;
    }
    const auto factors = dense_layer_factors(features, labels, share);
    for (std::size_t i = gradients_.size(); i-- > 0;) {
      const TensorSpec& spec = model_.layout()->tensors()[i];
      if (const std::span<float> room = flow.factors(spec); room.empty()) {
        flow.copy_in(spec, of(i));
      } else {
        std::ranges::copy(float_span(factors.at(model_.parameters()[i].unsafeGetTensorImpl())), room.begin());
        flow.leave();
      }
    }
    return loss;
  }

 private:
  static std::span<float> float_span(const at::Tensor& tensor) {
    if (!tensor.defined()) return {};
    return {tensor.data_ptr<float>(), static_cast<std::size_t>(tensor.numel())};
  }

  // Returns the gradient factors of each dense layer, by its weight, in the form of GradientFlow::factors().
  std::map<const at::TensorImpl*, at::Tensor> dense_layer_factors(const at::Tensor& features,
                                                                  const at::Tensor& labels, float share) {
    const OnDevice there(model_, device_, precision_);
    std::vector<LayerTrace> layers;
    const at::Tensor logits = model_.forward_traced(features.to(device_), layers);
    std::erase_if(layers, [](const LayerTrace& layer) { return layer.kind != LayerTrace::Kind::dense; });
    std::vector<at::Tensor> outputs(layers.size());
    std::ranges::transform(layers, outputs.begin(), &LayerTrace::output);
    const auto deltas = torch::autograd::grad({model_.loss(logits, labels.to(device_)) * share}, outputs);
    std::map<const at::TensorImpl*, at::Tensor> factors;
    for (std::size_t i = 0; i < layers.size(); ++i)
      factors[layers[i].weight.unsafeGetTensorImpl()] = at::cat({deltas[i], layers[i].input}, 1).cpu();
    return factors;
  }

  Model& model_;
  at::Device device_;
  Precision precision_;
  std::unique_ptr<Gradients> autograd_;
  std::vector<at::Tensor> gradients_;  // on the host; undefined if the loss does not depend on the tensor
};

}  // namespace

std::unique_ptr<Gradients> make_gradients_on_device(const Options& options, Model& model) {
  const at::Device device = device_of(options);
  return device.is_cpu() ? make_gradients(model)
                         : std::make_unique<DeviceGradients>(model, device, precision_of(options));
}

}  // namespace gossamer
