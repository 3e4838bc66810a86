// Modules and data that are not one tensor in and logits out.
#pragma once

#include <ATen/CPUGeneratorImpl.h>

#include "tests/integration/own_module/modules.h"

namespace own {

using gossamer::ExampleBatch, gossamer::MetricValues;
using torch::Tensor;
using TwoTensors = std::tuple<Tensor, Tensor>;

template <class Example>
struct Listed : torch::data::Dataset<Listed<Example>, Example> {
  Listed(std::size_t count, const std::function<Example(std::int64_t)>& make) {
    for (std::size_t i = 0; i < count; ++i) all.push_back(make(static_cast<std::int64_t>(i)));
  }
  Example get(std::size_t index) override { return all[index]; }
  torch::optional<std::size_t> size() const override { return all.size(); }
  std::vector<Example> all;
};

// With a sparse embedding, a frozen batch norm in eval(), and a layer without a gradient.
struct Tuned : torch::nn::Module {
  explicit Tuned(bool sparse) {
    torch::manual_seed(7);
    table = register_module("table", torch::nn::Embedding(torch::nn::EmbeddingOptions(5, 3).sparse(sparse)));
    backbone = register_module("backbone", torch::nn::BatchNorm1d(3));
    head = register_module("head", torch::nn::Linear(3, 2));
    register_module("unused", torch::nn::Linear(2, 2));
    for (const Tensor& parameter : backbone->parameters()) parameter.requires_grad_(false);
    backbone->running_mean.fill_(0.5);
    backbone->eval();
  }
  Tensor forward(const Tensor& id, const Tensor& image) {
    return head(table(id) + backbone(image.select(1, 0).select(1, 1)));
  }

  torch::nn::Embedding table = nullptr;
  torch::nn::BatchNorm1d backbone = nullptr;
  torch::nn::Linear head = nullptr;
};

// The image has its channels last.
inline auto visits() {
  torch::manual_seed(8);
  return Listed<torch::data::Example<TwoTensors, Tensor>>(60, [](std::int64_t i) {
    return torch::data::Example<TwoTensors, Tensor>({torch::tensor(i % 5), torch::randn({2, 2, 3}) + 2},
                                                    torch::tensor(i % 5 % 2));
  });
}

struct Vae : torch::nn::Module {
  struct Output {
    Tensor copy, mean, log_variance;
  };
  Output forward(const Tensor& x) {
    const auto halves = encoder(x).chunk(2, 1);
    return {decoder(halves[0] + torch::randn_like(halves[0]) * (halves[1] / 2).exp()), halves[0], halves[1]};
  }
  torch::nn::Linear encoder = register_module("encoder", torch::nn::Linear(4, 4));
  torch::nn::Linear decoder = register_module("decoder", torch::nn::Linear(2, 4));
};

inline Tensor error_of(const Vae::Output& output, const ExampleBatch& batch) {
  return torch::mse_loss(output.copy, batch.inputs.at(0));
}

// It has no forward().
struct Gan : torch::nn::Module {
  Tensor fakes(std::int64_t count) { return maker(torch::randn({count, 2})); }
  torch::nn::Linear maker = register_module("maker", torch::nn::Linear(2, 4));
  torch::nn::Linear judge = register_module("judge", torch::nn::Linear(4, 1));
};

inline double duel(Gan& gan, gossamer::Work& work) {
  torch::optim::Adam of_maker(gan.maker->parameters(), work.lr), of_judge(gan.judge->parameters(), work.lr);
  const auto step = [](torch::optim::Adam& adam, const Tensor& loss) {
    adam.zero_grad();
    loss.backward();
    adam.step();
    return loss.item<double>();
  };
  double loss = 0;
  const auto loader = torch::data::make_data_loader(work, work.batch_size);
  for (const auto& [real, target] : *loader) {
    TORCH_CHECK(!target.defined(), "a target was made up");
    const Tensor fake = gan.fakes(real.size(0));
    loss = step(of_judge,
                (torch::softplus(-gan.judge(real)) + torch::softplus(gan.judge(fake.detach()))).mean());
    work.metrics["maker_loss"] = step(of_maker, torch::softplus(-gan.judge(fake)).mean());
  }
  work.metrics["client"] = static_cast<double>(work.client);
  return loss;
}

// Its output has the time first, and packing refuses a length of 0.
struct Listener : torch::nn::Module {
  Tensor forward(const Tensor& frames, const Tensor& lengths) {
    namespace rnn = torch::nn::utils::rnn;
    const auto packed =
        gru->forward_with_packed_input(rnn::pack_padded_sequence(frames, lengths, true, false));
    return out(std::get<0>(rnn::pad_packed_sequence(std::get<0>(packed)))).log_softmax(2);
  }
  torch::nn::GRU gru = register_module("gru", torch::nn::GRU(4, 8));
  torch::nn::Linear out = register_module("out", torch::nn::Linear(8, 4));
};

using Utterance = torch::data::Example<TwoTensors, TwoTensors>;

// One or two of three sounds, each for two frames.
inline Utterance utterance(std::int64_t i) {
  const std::int64_t length = 1 + i % 2;
  const Tensor sounds = torch::tensor({1 + i % 3, length == 2 ? 1 + (i + 1) % 3 : 0});
  return {{torch::one_hot(sounds.repeat_interleave(2), 4).to(torch::kFloat), torch::tensor(2 * length)},
          {sounds, torch::tensor(length, torch::kInt)}};
}

inline Tensor ctc(const Tensor& output, const ExampleBatch& batch) {
  TORCH_CHECK(batch.targets.at(1).scalar_type() == torch::kInt, "a target has lost its type");
  return torch::ctc_loss(output, batch.targets[0], batch.inputs[1], batch.targets[1]);
}

inline double listen(Listener& net, gossamer::Work& work) {
  torch::optim::SGD sgd(net.parameters(), work.lr);
  Tensor loss;
  const auto loader = torch::data::make_data_loader(work.batches(), work.batch_size);
  for (const ExampleBatch& batch : *loader) {
    sgd.zero_grad();
    loss = ctc(net.forward(batch.inputs[0], batch.inputs[1]), batch);
    loss.backward();
    sgd.step();
  }
  return loss.item<double>();
}

// It fits the slope of the module, so it needs gradients in evaluation too.
inline Tensor slope_error(torch::nn::Sequential& net, const ExampleBatch& batch) {
  const Tensor x = batch.inputs.at(0).requires_grad_();
  return (torch::autograd::grad({net->forward(x).sum()}, {x}, {}, true, true)[0] - 1).square().mean();
}

// One loss ignores the label -100, and the other takes it for a value.
inline void add_masks() {
  gossamer::add_dataset("masks", 2, [](const gossamer::Options&) {
    const Tensor mask = torch::randint(2, {40, 4, 4}, torch::kLong);
    return Rows(mask.unsqueeze(1).to(torch::kFloat), mask);
  });
  gossamer::add_dataset("masks_and_classes", 0, [](const gossamer::Options&) {
    using Example = torch::data::Example<Tensor, TwoTensors>;
    return Listed<Example>(9, [](auto i) {
      return Example(torch::rand({1, 4, 4}), {torch::eye(4), torch::tensor(i)});
    });
  });
  const auto make = [](auto&, auto&) { return torch::nn::Sequential(torch::nn::Conv2d(1, 2, 1)); };
  gossamer::add_model("first_of_targets", make, [](const Tensor& logits, const ExampleBatch& batch) {
    return torch::mse_loss(logits.select(1, 0), batch.targets.at(0));
  });
  gossamer::add_model("pixels", make, [](const Tensor& logits, const Tensor& mask) {
    return torch::cross_entropy_loss(logits, mask);
  });
  gossamer::add_model("valued_pixels", make, [](const Tensor& logits, const Tensor& mask) {
    return torch::binary_cross_entropy_with_logits(logits.select(1, 1) - logits.select(1, 0),
                                                   mask.to(torch::kFloat));
  });
}

inline void add_shapes() {
  using gossamer::add_dataset, gossamer::add_model, gossamer::Options;
  add_model("tuned", [](auto&, const Options& options) {
    return std::make_shared<Tuned>(gossamer::app_setting(options, "sparse", true));
  });
  add_dataset("visits", 2, [](const Options& options, bool test) {
    auto data = visits();
    if (test) data.all.resize(3);
    if (flaw_of(options) == "id") std::get<0>(data.all[0].data) += 1 << 24;
    return data;
  });

  add_dataset("points", 0, [](const Options&) {
    return Listed<torch::data::TensorExample>(120,
                                              [](auto) { return torch::randn({1}) * torch::arange(4) + 1; });
  });
  add_model(
      "vae", [](auto&, auto&) { return std::make_shared<Vae>(); },
      [](const auto& output, const ExampleBatch& batch) {
        return error_of(output, batch) + 0.01 * (output.mean.square() + output.log_variance.exp()).mean();
      },
      [](const Vae::Output& output, const ExampleBatch& batch) {
        return MetricValues{
            {"copy_error", error_of(output, batch).item<double>()},
            {"accuracy", batch.inputs[0].select(1, 0).eq(1).to(torch::kFloat).mean().item<double>() / 4}};
      });
  add_model<Gan>("gan");
  gossamer::add_loop("duel", duel);
  add_model(
      "slopes",
      [](auto&, auto&) {
        return torch::nn::Sequential(torch::nn::Linear(4, 4), torch::nn::Tanh(), torch::nn::Linear(4, 1));
      },
      slope_error);

  add_dataset("utterances", 0, [](const Options&) { return Listed<Utterance>(120, utterance); });
  add_model(
      "listener", [](auto&, auto&) { return std::make_shared<Listener>(); }, ctc);
  gossamer::add_loop("listen", listen);

  add_masks();
  // The labels are coin flips, so only a test on training rows is better than chance.
  add_dataset("split", 2, [](const Options& options, bool test) {
    const at::Generator file = at::detail::createCPUGenerator(1);
    const Tensor x = torch::randn({200, 40}, file), y = torch::randint(2, {200}, file, torch::kLong);
    const Tensor order =
        flaw_of(options) == "whole" ? torch::arange(200) : torch::randperm(200).roll(test ? 100 : 0);
    return Rows(x.index_select(0, order.slice(0, 0, 100)), y.index_select(0, order.slice(0, 0, 100)));
  });
}

// Two rounds of two steps on all visits, with weight decay. Returns how far the file's tensors are from that.
inline float distance_from_tuning(const std::string& file) {
  Tuned net(false), loaded(true);
  gossamer::load(loaded, file);
  std::vector<Tensor> ids, images, labels;
  for (const auto& visit : visits().all) {
    ids.push_back(std::get<0>(visit.data));
    images.push_back(std::get<1>(visit.data));
    labels.push_back(visit.target);
  }
  torch::optim::SGD sgd(net.parameters(), torch::optim::SGDOptions(0.1).weight_decay(0.1));
  for (int step = 0; step < 4; ++step) {
    sgd.zero_grad();
    torch::cross_entropy_loss(net.forward(torch::stack(ids), torch::stack(images)), torch::stack(labels))
        .backward();
    sgd.step();
  }
  const auto floats = [](const Tuned& one) {
    std::vector<Tensor> all = one.parameters();
    all.insert(all.end(), {one.backbone->running_mean, one.backbone->running_var});
    return torch::nn::utils::parameters_to_vector(all);
  };
  return (floats(net) - floats(loaded)).abs().max().item<float>();
}

}  // namespace own
