#pragma once

#include <ATen/ATen.h>

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "client/trainers/gradients/gradient_flow.h"
#include "models/kernels/pooled_convolution.h"
#include "models/model.h"

namespace gossamer {

// Forward and backward pass of a plain stack of convolutions and dense layers without autograd: the same
// matrix products and convolutions, but none of the graph's bookkeeping, into memory that is kept. What
// becomes of the layers' gradients is the caller's affair. All calls are made with gradients disabled. Not
// thread-safe.
class StackPass {
 public:
  struct Convolution : PooledConvolution {
    at::Tensor bias;
    at::Tensor winners{};  // of the batch at hand

    at::Tensor forward(const at::Tensor& input);
    // The gradient before the pool, from the one behind it.
    at::Tensor delta(const at::Tensor& gradient) const;
  };

  struct Dense {
    at::Tensor weight, weight_t, bias;
    bool relu;
    // Room for the largest batch so far, and the parts of it for the batch at hand; `delta` is the gradient
    // of the loss with respect to weight * input + bias.
    at::Tensor output_room{}, delta_room{};
    at::Tensor input{}, output{}, delta{}, delta_t{};
  };

  // Requires a model that is a plain stack of pooled 5x5 convolutions, if any, and dense layers.
  explicit StackPass(Model& model);
  static bool fits(const Model& model);

  // Mean loss over a batch. Leaves the gradient of share * loss with respect to the logits in the last
  // layer's delta. Throws std::out_of_range for a label that is no class.
  float forward(const at::Tensor& features, const at::Tensor& labels, float share,
                GradientFlow* flow = nullptr);

  // As in Gradients.
  void learn_from(at::Tensor probabilities, float weight) {
    probabilities_ = std::move(probabilities);
    weight_ = weight;
  }

  // Completes the deltas, from the last layer to the first. `use_dense(i)`: dense layer i has its delta, and
  // its weight is not read any more. `use_convolution(i, gradient)`: likewise, with the gradient of the
  // layer's pooled output.
  template <class UseDense, class UseConvolution>
  void backward(const UseDense& use_dense, const UseConvolution& use_convolution) {
    for (std::size_t i = dense_.size(); i-- > 1;) {
      through_dense(i);
      use_dense(i);
    }
    at::Tensor gradient;
    if (!convolutions_.empty()) gradient = at::mm(dense_[0].delta, dense_[0].weight).view(image_shape_);
    use_dense(0);
    for (std::size_t i = convolutions_.size(); i-- > 0;) {
      const Convolution& layer = convolutions_[i];
      at::Tensor below = i > 0 ? layer.input_gradient(gradient, layer.winners) : at::Tensor();
      use_convolution(i, gradient);
      gradient = std::move(below);
    }
  }

  std::vector<Convolution>& convolutions() noexcept { return convolutions_; }
  std::vector<Dense>& dense() noexcept { return dense_; }

 private:
  void announce(GradientFlow* flow, std::size_t layer) const;
  void through_dense(std::size_t layer);
  void make_room(std::int64_t batch);

  Model& model_;
  std::vector<Convolution> convolutions_;
  std::vector<Dense> dense_;
  std::vector<std::int64_t> image_shape_;
  std::int64_t batch_ = 0, capacity_ = 0;
  at::Tensor probabilities_;
  float weight_ = 0;
};

// The elements of a dense float tensor.
std::span<float> floats(const at::Tensor& tensor);

}  // namespace gossamer
