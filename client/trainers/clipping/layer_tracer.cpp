#include "client/trainers/clipping/layer_tracer.h"

#include <torch/torch.h>

#include <utility>

#include "client/trainers/gradients/stack_pass.h"

namespace gossamer {
namespace {

class StackTracer final : public LayerTracer {
 public:
  explicit StackTracer(Model& model) : pass_(model) {}

  Batch& trace(const at::Tensor& features, const at::Tensor& labels) override {
    const at::NoGradGuard no_grad;
    batch_.loss = pass_.forward(features, labels, static_cast<float>(features.size(0)));
    batch_.logits = pass_.dense().back().output;
    std::vector<StackPass::Convolution>& convolutions = pass_.convolutions();
    batch_.layers.clear();
    for (const StackPass::Convolution& layer : convolutions) {
      batch_.layers.push_back({.kind = LayerTrace::Kind::convolution,
                               .weight = layer.weight,
                               .bias = layer.bias,
                               .padding = layer.padding,
                               .input = layer.x});
    }
    for (const StackPass::Dense& layer : pass_.dense()) {
      batch_.layers.push_back({.kind = LayerTrace::Kind::dense,
                               .weight = layer.weight,
                               .bias = layer.bias,
                               .input = layer.input,
                               .delta = layer.delta});
    }
    const auto use_dense = [](std::size_t) {};
    const auto use_convolution = [&](std::size_t layer, const at::Tensor& gradient) {
      batch_.layers[layer].delta = convolutions[layer].delta(gradient);
    };
    pass_.backward(use_dense, use_convolution);
    return batch_;
  }

 private:
  StackPass pass_;
  Batch batch_;
};

class AutogradTracer final : public LayerTracer {
 public:
  explicit AutogradTracer(Model& model) : model_(model) {}

  Batch& trace(const at::Tensor& features, const at::Tensor& labels) override {
    const at::AutoGradMode with_gradients(true);
    batch_.layers.clear();
    const at::Tensor logits = model_.forward_traced(features, batch_.layers);
    const at::Tensor losses = model_.summed_loss(logits, labels, features.size(0));
    find_deltas(losses, batch_.layers);
    batch_.logits = logits.detach();
    batch_.loss = losses.item<float>() / static_cast<float>(features.size(0));
    return batch_;
  }

 private:
  Model& model_;
  Batch batch_;
};

}  // namespace

void find_deltas(const at::Tensor& losses, std::vector<LayerTrace>& layers) {
  std::vector<at::Tensor> outputs;
  outputs.reserve(layers.size());
  for (LayerTrace& layer : layers) outputs.push_back(std::exchange(layer.output, {}));
  const auto deltas = torch::autograd::grad({losses}, outputs, {}, /*retain_graph=*/false,
                                            /*create_graph=*/false, /*allow_unused=*/true);
  for (std::size_t i = 0; i < deltas.size(); ++i) layers[i].delta = deltas[i];
}

std::unique_ptr<LayerTracer> make_stack_tracer(Model& model) {
  if (!StackPass::fits(model)) return nullptr;
  return std::make_unique<StackTracer>(model);
}

std::unique_ptr<LayerTracer> make_autograd_tracer(Model& model) {
  if (!model.traces_layers() && !model.examples_to_trace().defined()) return nullptr;
  return std::make_unique<AutogradTracer>(model);
}

}  // namespace gossamer
