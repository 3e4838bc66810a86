// Gradients of a model on a GPU. They stay there, in the workspace's vector, unless they go to peers.
#include <torch/torch.h>
#include <torch/version.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "client/trainers/gradients/autograd_pass.h"
#include "client/trainers/gradients/early_gradients.h"
#include "client/trainers/gradients/gradient_downloads.h"
#include "client/trainers/gradients/gradients.h"
#include "client/trainers/workspace.h"
#include "gpu/libtorch/autocast.h"
#include "gpu/libtorch/turn.h"

namespace gossamer {
namespace {

// Collects copies or additions, to make them in a few launches.
struct TensorPairs {
  std::vector<at::Tensor> to, from;

  void push_back(const at::Tensor& target, at::Tensor source) {
    to.push_back(target);
    from.push_back(std::move(source));
  }
  void add() const {
    if (!to.empty()) at::_foreach_add_(to, from);
  }
  void copy() const {
#if TORCH_VERSION_MAJOR * 100 + TORCH_VERSION_MINOR >= 201
    if (!to.empty()) at::_foreach_copy_(to, from);
#else
    for (std::size_t i = 0; i < to.size(); ++i) to[i].copy_(from[i]);
#endif
  }
};

class GpuGradients final : public Gradients {
 public:
  explicit GpuGradients(Workspace& workspace)
      : workspace_(workspace),
        model_(workspace.model()),
        pass_(model_, workspace.precision()),
        early_(model_),
        is_stack_(!model_.stack().empty()),
        has_gradient_(model_.parameters().size()) {}

  LossValue compute(const at::Tensor& features, const at::Tensor& labels, float share, bool add) override {
    const GpuTurn turn(workspace_.device(), workspace_.precision());
    const AutogradPass::Losses losses = pass_.forward(features, labels, share, false);
    losses.minimised.backward();
    workspace_.collect_strays();
    gather(add);
    return LossValue(losses.reported);
  }

  void learn_from(at::Tensor probabilities, float weight) override {
    pass_.learn_from(std::move(probabilities), weight);
  }

  Floats of(std::size_t i) override {
    const TensorSpec& tensor = workspace_.tensors()[i];
    return has_gradient_[i] ? workspace_.gradient().subspan(tensor.offset, tensor.size) : Floats();
  }

  LossValue compute_through(const at::Tensor& features, const at::Tensor& labels, float share,
                            GradientFlow& flow) override {
    flow.before_use(0, model_.layout()->parameter_count());
    GradientDownloads downloads(flow, stream());
    const bool sends_factors =
        is_stack_ && std::ranges::any_of(model_.layout()->tensors(), [&](const TensorSpec& tensor) {
          return tensor.role == TensorRole::parameter && flow.wants_factors(tensor);
        });
    const LossValue loss(sends_factors ? pass_by_layers(features, labels, share, flow, downloads)
                                       : pass_by_autograd(features, labels, share, flow, downloads));
    downloads.give_all();
    return loss;
  }

  void give(GradientFlow& flow) override {
    GradientDownloads downloads(flow, stream());
    for (std::size_t i = has_gradient_.size(); i-- > 0;)
      downloads.add(spec(i), has_gradient_[i] ? workspace_.gradient_tensors()[i] : at::Tensor());
    downloads.give_all();
  }

 private:
  const TensorSpec& spec(std::size_t i) const { return model_.layout()->tensors()[i]; }

  c10::Stream stream() {
    if (!stream_) stream_ = second_stream(workspace_.device());
    return *stream_;
  }

  // Moves autograd's tensors into the vector, where formulas reach many of them at once. It has zeros for
  // parameters without a gradient.
  void gather(bool add) {
    const at::NoGradGuard no_grad;
    TensorPairs pairs;
    for (std::size_t i = 0; i < has_gradient_.size(); ++i) {
      const at::Tensor& place = workspace_.gradient_tensors()[i];
      if (at::Tensor gradient = take_gradient(model_.parameters()[i]); gradient.defined()) {
        pairs.push_back(place, std::move(gradient));
        has_gradient_[i] = true;
      } else if (!add && has_gradient_[i]) {
        has_gradient_[i] = false;
        place.zero_();
      }
    }
    add ? pairs.add() : pairs.copy();
  }

  at::Tensor pass_by_autograd(const at::Tensor& features, const at::Tensor& labels, float share,
                              GradientFlow& flow, GradientDownloads& downloads) {
    const GpuTurn turn(workspace_.device(), workspace_.precision());
    const AutogradPass::Losses losses = pass_.forward(features, labels, share, false);
    // Only under overlap() does the flow neither wait nor change the weights.
    early_.backward(losses.minimised, flow, [&](std::size_t i, const at::Tensor& gradient, bool is_early) {
      downloads.add(spec(i), gradient);
      if (is_early) downloads.give_arrived();
    });
    workspace_.collect_strays();
    return losses.reported;
  }

  // For a plain stack, whose dense layers travel in the form that all peers use. Autograd gives the gradients
  // at the layers' outputs, and those of the parameters follow from them.
  at::Tensor pass_by_layers(const at::Tensor& features, const at::Tensor& labels, float share,
                            const GradientFlow& flow, GradientDownloads& downloads) {
    const GpuTurn turn(workspace_.device(), workspace_.precision());
    std::vector<LayerTrace> layers;
    const at::Tensor loss = [&] {
      const Autocast autocast(workspace_.precision());
      return model_.loss(model_.forward_traced(features, layers), labels);
    }();
    std::vector<at::Tensor> outputs(layers.size());
    std::ranges::transform(layers, outputs.begin(), &LayerTrace::output);
    const std::vector<at::Tensor> deltas = torch::autograd::grad({loss * share}, outputs);
    const at::NoGradGuard no_grad;
    for (std::size_t i = layers.size(); i-- > 0;) {
      const LayerTrace& layer = layers[i];
      const TensorSpec &weight = spec(2 * i), &bias = spec(2 * i + 1);
      const at::Tensor delta = deltas[i].to(at::kFloat), input = layer.input.to(at::kFloat);
      if (layer.kind == LayerTrace::Kind::dense) {
        downloads.add(bias, delta.sum(0));
        flow.wants_factors(weight) ? downloads.add_factors(weight, at::cat({delta, input}, 1))
                                   : downloads.add(weight, delta.t().mm(input));
        continue;
      }
      const auto gradients =
          at::convolution_backward(delta, input, layer.weight, layer.bias.sizes(),
                                   {layer.stride, layer.stride}, {layer.padding, layer.padding}, {1, 1},
                                   /*transposed=*/false, {0, 0}, /*groups=*/1, {false, true, true});
      downloads.add(bias, std::get<2>(gradients));
      downloads.add(weight, std::get<1>(gradients));
    }
    return loss;
  }

  Workspace& workspace_;
  Model& model_;
  AutogradPass pass_;
  EarlyGradients early_;
  bool is_stack_;
  std::vector<bool> has_gradient_;  // per parameter
  std::optional<c10::Stream> stream_;
};

}  // namespace

std::unique_ptr<Gradients> make_gradients(Workspace& workspace) {
  if (workspace.gpu() == nullptr) return make_gradients(workspace.model());
  return std::make_unique<GpuGradients>(workspace);
}

}  // namespace gossamer
