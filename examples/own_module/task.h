// A CNN and its data in plain libtorch. Nothing here knows Gossamer.
#pragma once

#include <torch/torch.h>

#include <numbers>

struct Net : torch::nn::Module {
  torch::Tensor forward(torch::Tensor x) {
    x = torch::max_pool2d(conv1(x).relu(), 2);
    x = norm(conv2(x)).relu().mean({2, 3});
    return out(torch::dropout(x, 0.1, is_training()));
  }

  torch::nn::Conv2d conv1 = register_module("conv1", torch::nn::Conv2d(1, 16, 5));
  torch::nn::Conv2d conv2 = register_module("conv2", torch::nn::Conv2d(16, 32, 3));
  torch::nn::GroupNorm norm = register_module("norm", torch::nn::GroupNorm(4, 32));
  torch::nn::Linear out = register_module("out", torch::nn::Linear(32, 8));
};

// Noisy images of stripes, 16 x 16 pixels. The class is one of 8 directions.
struct Stripes : torch::data::Dataset<Stripes> {
  explicit Stripes(std::int64_t count) : labels(torch::randint(8, {count}, torch::kLong)) {
    const torch::Tensor angles = labels.view({-1, 1, 1, 1}) * std::numbers::pi / 8;
    const torch::Tensor phases = torch::rand_like(angles) * 2 * std::numbers::pi;
    const torch::Tensor columns = torch::arange(16), rows = columns.unsqueeze(1);
    images = torch::sin(angles.cos() * columns + angles.sin() * rows + phases);
    images += 1.5 * torch::randn_like(images);
  }

  torch::data::Example<> get(std::size_t index) override { return {images[index], labels[index]}; }
  torch::optional<std::size_t> size() const override { return labels.size(0); }

  torch::Tensor labels, images;
};
