#include "client/trainers/trials/layer_trial.h"

#include <ATen/CPUGeneratorImpl.h>
#include <torch/torch.h>

#include <numeric>
#include <unordered_map>
#include <vector>

#include "client/trainers/clipping/layer_products.h"
#include "client/trainers/clipping/layer_tracer.h"
#include "client/trainers/gradients/stack_pass.h"
#include "models/torch_reason.h"
#include "models/torchscript/script_comparison.h"

namespace gossamer {
namespace {

constexpr std::int64_t kExamplesAtOnce = 3;

// A loss that needs no labels: the same random combination of each example's outputs.
at::Tensor stand_in_loss(const at::Tensor& logits, std::int64_t examples) {
  const at::Tensor rows = logits.reshape({examples, -1});
  return (rows * at::randn({rows.size(1)}, at::detail::createCPUGenerator(1))).sum();
}

// Names the results of a trial. In `sums`, example i has the weight i + 1.
TrialResults named_results(Model& model, const std::vector<at::Tensor>& sums, const at::Tensor& logits,
                           const std::vector<double>& squares) {
  TrialResults results;
  for (std::size_t i = 0; i < sums.size(); ++i)
    results.gradients.emplace_back("the gradient of " + model.layout()->tensors()[i].name, sums[i]);
  results.gradients.emplace_back("the norms of the gradients", at::tensor(squares, at::kDouble).sqrt());
  results.others.emplace_back("the output", logits.detach());
  return results;
}

std::vector<at::Tensor> zeros_like_parameters(Model& model) {
  std::vector<at::Tensor> sums;
  for (const at::Tensor& parameter : model.parameters()) sums.push_back(at::zeros(parameter.sizes()));
  return sums;
}

TrialResults results_per_example(Model& model, const at::Tensor& features) {
  std::vector<at::Tensor> sums = zeros_like_parameters(model), outputs;
  std::vector<double> squares;
  for (std::int64_t i = 0; i < features.size(0); ++i) {
    outputs.push_back(model.forward(features.narrow(0, i, 1)));
    const auto gradients =
        torch::autograd::grad({stand_in_loss(outputs.back(), 1)}, model.parameters(), {},
                              /*retain_graph=*/false, /*create_graph=*/false, /*allow_unused=*/true);
    squares.push_back(0);
    for (std::size_t k = 0; k < sums.size(); ++k) {
      if (!gradients[k].defined()) continue;
      const at::Tensor gradient = gradients[k].is_sparse() ? gradients[k].to_dense() : gradients[k];
      sums[k].add_(gradient, i + 1);
      squares.back() += gradient.square().sum().item<double>();
    }
  }
  return named_results(model, sums, at::cat(outputs), squares);
}

TrialResults results_from_layer_traces(Model& model, const at::Tensor& features) {
  const std::int64_t examples = features.size(0);
  std::vector<LayerTrace> layers;
  const at::Tensor logits = model.forward_traced(features, layers);
  find_deltas(stand_in_loss(logits, examples), layers);
  const at::NoGradGuard no_grad;
  const std::vector<at::Tensor> sums = zeros_like_parameters(model);
  std::unordered_map<const at::TensorImpl*, std::span<float>> sum_of;  // empty for a missing bias
  for (std::size_t i = 0; i < sums.size(); ++i)
    sum_of[model.parameters()[i].unsafeGetTensorImpl()] = floats(sums[i]);
  std::vector<double> squares(static_cast<std::size_t>(examples));
  std::vector<float> factors(squares.size());
  std::iota(factors.begin(), factors.end(), 1.0F);
  LayerProducts products;
  for (const LayerTrace& layer : layers) {
    products.take(layer, examples);
    products.add_squares(squares);
    products.add_to(factors, false, sum_of[layer.weight.unsafeGetTensorImpl()],
                    sum_of[layer.bias.unsafeGetTensorImpl()]);
  }
  return named_results(model, sums, logits, squares);
}

std::size_t kept_floats_per_example(Model& model, const at::Tensor& features) {
  constexpr std::int64_t kCopies = 4;  // allows for activations between layers, and their gradients
  std::vector<LayerTrace> layers;
  model.forward_traced(features, layers);
  std::int64_t kept = 0;
  for (const LayerTrace& layer : layers) {
    const bool has_one_row = layer.kind == LayerTrace::Kind::dense && layer.input.size(0) == features.size(0);
    if (!has_one_row && layer.kind != LayerTrace::Kind::embedding) kept += layer.weight.numel();
    if (layer.input.defined())
      kept += kCopies * (layer.input.numel() + layer.output.numel()) / features.size(0);
  }
  return static_cast<std::size_t>(kept);
}

}  // namespace

LayerTrial try_tracing(Model& model) {
  const at::AutoGradMode with_gradients(true);
  const std::vector<at::Tensor> batches = model.examples_to_trace().split(kExamplesAtOnce);
  LayerTrial trial;
  try {
    model.set_training(true);
    trial.kept_floats = kept_floats_per_example(model, batches.front());
    model.set_training(false);  // dropout would mask a batch differently from single examples
    std::size_t drawn = 0;
    trial.obstacle = find_difference([&](const at::Tensor& x) { return results_per_example(model, x); },
                                     [&](const at::Tensor& x) { return results_from_layer_traces(model, x); },
                                     [&] { return batches[drawn++ % batches.size()]; });
    if (trial.obstacle) trial.obstacle = "in a trial of the batched pass " + *trial.obstacle;
  } catch (const std::exception& error) {
    trial.obstacle = torch_reason(error);
  }
  model.set_training(true);
  model.reset_local_state();
  return trial;
}

}  // namespace gossamer
