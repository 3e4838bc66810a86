// Modules and data as users write them. app.flaw chooses a mistake.
#pragma once

#include "cli/added/torch.h"

namespace own {

inline std::string flaw_of(const gossamer::Options& options) {
  return gossamer::app_setting<std::string>(options, "flaw", "");
}

// With batch norm, dropout, a frozen layer, tied weights, and a buffer of integers.
struct Mixed : torch::nn::Module {
  explicit Mixed(double dropped = 0.2) : dropout(dropped) {
    for (const torch::Tensor& tensor : frozen->parameters()) tensor.requires_grad_(false);
  }
  torch::Tensor forward(torch::Tensor x) {
    x = frozen(norm(conv(x)).relu().mean(2)).index_select(1, order);
    x = torch::dropout(hidden(x).tanh(), dropout, is_training());
    if (dropout > 0 && is_training()) x = x + 0.01 * torch::randn_like(x);
    return out(x.mm(tied));
  }

  double dropout;
  torch::nn::Conv1d conv = register_module("conv", torch::nn::Conv1d(1, 8, 5));
  torch::nn::BatchNorm1d norm = register_module("norm", torch::nn::BatchNorm1d(8));
  torch::nn::Linear frozen = register_module("frozen", torch::nn::Linear(8, 8));
  torch::nn::Linear hidden = register_module("hidden", torch::nn::Linear(8, 8));
  torch::nn::Linear out = register_module("out", torch::nn::Linear(8, 4));
  torch::Tensor tied = register_parameter("tied", hidden->weight);
  torch::Tensor order = register_buffer("order", torch::randperm(8, torch::kLong));
};

struct Flawed : torch::nn::Module {
  explicit Flawed(std::string chosen) : flaw(std::move(chosen)) {
    if (flaw != "unregistered") register_module("first", first);
    if (flaw == "view") kept = first->weight.t();
    if (flaw == "doubles") first->to(torch::kDouble);
    TORCH_CHECK(flaw != "throws", "no such backbone");
  }
  torch::Tensor forward(const torch::Tensor& x) {
    if (flaw == "state" && is_training()) kept = kept + x.mean();
    if (flaw == "counter") calls += 1;
    if (flaw == "moves") out->bias.set_data(out->bias.clamp(-1, 1));
    return out(first(flaw == "shape" ? x.flatten() : x.flatten(1))) + kept.mean();
  }

  std::string flaw;
  torch::nn::Linear first{16, 8};
  torch::nn::Linear out = register_module("out", torch::nn::Linear(8, 4));
  torch::Tensor calls = register_buffer("calls", torch::zeros({}, torch::kLong)), kept = torch::zeros({});
};

struct ReaderImpl : torch::nn::Module {
  std::tuple<torch::Tensor, torch::Tensor> forward(const torch::Tensor& tokens) {
    const auto [states, last] = gru(embedding(tokens));
    return {torch::linear(states, embedding->weight), last};
  }
  torch::nn::Embedding embedding = register_module("embedding", torch::nn::Embedding(7, 12));
  torch::nn::GRU gru =
      register_module("gru", torch::nn::GRU(torch::nn::GRUOptions(12, 12).batch_first(true)));
};
TORCH_MODULE(Reader);

struct Rows : torch::data::Dataset<Rows> {
  Rows(torch::Tensor inputs, torch::Tensor targets) : x(std::move(inputs)), y(std::move(targets)) {}
  torch::data::Example<> get(std::size_t index) override {
    if (flaw == "random")
      return {torch::rand({}).item<float>() < 0.5 ? x[index] : x[index].flip(1), y[index]};
    if (flaw == "rank") return {x[index] + std::stoi(std::getenv("OMPI_COMM_WORLD_RANK")), y[index]};
    if (index == 7 && flaw == "length") return {x[index].narrow(1, 0, 9), y[index]};
    if (index == 7 && flaw == "label") return {x[index], y[index] + 4};
    if (index == 7 && flaw == "nan") return {x[index] * NAN, y[index]};
    TORCH_CHECK(index != 7 || flaw != "file", "7.wav is missing");
    return {x[index], y[index]};
  }
  torch::optional<std::size_t> size() const override { return y.size(0); }

  torch::Tensor x, y;
  std::string flaw;
};

// Sine waves of four frequencies, in the order of their classes.
inline Rows waves(std::int64_t count) {
  const torch::Tensor y = torch::arange(4).repeat_interleave(count / 4);
  return {torch::sin((y.view({-1, 1, 1}) + 1) * 0.6 * torch::arange(16) + torch::rand({count, 1, 1})), y};
}

// Far too many to read them all.
struct Endless : torch::data::Dataset<Endless> {
  torch::data::Example<> get(std::size_t index) override {
    TORCH_CHECK(++reads < 100'000, "too many examples were read");
    return {torch::ones({4096}), torch::tensor(static_cast<std::int64_t>(index % 2))};
  }
  torch::optional<std::size_t> size() const override { return 1'000'000; }
  int reads = 0;
};

}  // namespace own
