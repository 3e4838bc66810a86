// A user's executable, for own_module_test.py. Beside the program's commands it has
//
//   by-hand FILE    prints how far the file's weights are from FedAvg in plain libtorch
//   tuned FILE      the same for the module Tuned and a plain loop
//   save FILE       writes the result of FedAvg by torch::save()
//   forks SOCKET    starts quick runs for tests/support/rank.cpp
#include <torch/torch.h>

#include <iostream>

#include "core/system/end_process.h"
#include "support/rank_socket.h"
#include "support/ranks.h"
#include "tests/integration/own_module/exchanges.h"
#include "tests/integration/own_module/modules.h"
#include "tests/integration/own_module/shapes.h"

namespace own {

void add_methods();  // methods.cpp

namespace {

using gossamer::ExampleShape, gossamer::Options;

std::shared_ptr<Mixed> seeded_net() {
  torch::manual_seed(5);
  return std::make_shared<Mixed>(0);
}

Rows seeded_waves() {
  torch::manual_seed(6);
  return waves(120);
}

std::vector<torch::Tensor> distinct_parameters(const torch::nn::Module& net) {
  auto named = net.named_parameters();
  if (named.contains("tied")) named.erase("tied");
  return named.values();
}

std::vector<torch::Tensor> floats_of(const Mixed& net) {
  std::vector<torch::Tensor> all = distinct_parameters(net);
  all.insert(all.end(), {net.norm->running_mean, net.norm->running_var});
  for (torch::Tensor& tensor : all) tensor = tensor.detach();
  return all;
}

torch::Tensor flat(const Mixed& net) { return torch::nn::utils::parameters_to_vector(floats_of(net)); }

// Three rounds of three clients, each with two steps on a third of the rows.
std::shared_ptr<Mixed> fedavg_by_hand() {
  const Rows rows = seeded_waves();
  auto net = seeded_net();
  const auto put = [&](const torch::Tensor& values) {
    std::int64_t offset = 0;
    for (const torch::Tensor& tensor : floats_of(*net)) {
      if (!tensor.is_alias_of(net->frozen->weight) && !tensor.is_alias_of(net->frozen->bias))
        tensor.view(-1).copy_(values.narrow(0, offset, tensor.numel()));
      offset += tensor.numel();
    }
  };
  for (int round = 0; round < 3; ++round) {
    const torch::Tensor global = flat(*net), sum = torch::zeros_like(global);
    for (int client = 0; client < 3; ++client) {
      put(global);
      torch::optim::SGD sgd(distinct_parameters(*net), torch::optim::SGDOptions(0.1).momentum(0.9));
      for (int step = 0; step < 2; ++step) {
        sgd.zero_grad();
        torch::cross_entropy_loss(net->forward(rows.x.chunk(3)[client]), rows.y.chunk(3)[client]).backward();
        sgd.step();
      }
      sum.add_(flat(*net));
    }
    put(sum / 3);
  }
  return net;
}

double momentum_steps(Mixed& net, gossamer::Work& work) {
  const std::string flaw = flaw_of(work.options);
  if (flaw == "thaws") net.frozen->weight.requires_grad_(true);
  const torch::Device device(gossamer::app_setting<std::string>(work.options, "device", "cpu"));
  net.to(device);
  torch::optim::SGD sgd(distinct_parameters(net), torch::optim::SGDOptions(work.lr).momentum(0.9));
  const auto loader =
      torch::data::make_data_loader(work, torch::data::DataLoaderOptions(work.batch_size)
                                              .workers(gossamer::app_setting(work.options, "workers", 0)));
  torch::Tensor loss;
  for (std::int64_t epoch = 0; epoch < work.epochs || (flaw == "endless" && work.client == 0); ++epoch) {
    for (const auto& batch : *loader) {
      sgd.zero_grad();
      loss = torch::cross_entropy_loss(net.forward(batch.data.to(device)), batch.target.to(device));
      loss.backward();
      sgd.step();
    }
  }
  return loss.item<double>();
}

torch::nn::Sequential dense_net(const ExampleShape& shape, const Options& options) {
  const int width = gossamer::app_setting(options, "width", 8);
  return torch::nn::Sequential(torch::nn::Flatten(), torch::nn::Linear(shape.feature_count(), width),
                               torch::nn::Tanh(), torch::nn::Dropout(0.1),
                               torch::nn::Linear(width, shape.classes));
}

void add_modules() {
  gossamer::add_model<Mixed>("mixed");
  gossamer::add_model<Reader>("reader");
  gossamer::add_model("seeded", [](auto&, auto&) { return seeded_net(); });
  gossamer::add_model("flawed", [](auto&, const Options& options) {
    static const auto first = std::make_shared<Flawed>("");
    return flaw_of(options) == "shared" ? first : std::make_shared<Flawed>(flaw_of(options));
  });
  gossamer::add_model("dense", dense_net);
  gossamer::add_model("doubled", dense_net, [](const torch::Tensor& output, const torch::Tensor& target) {
    TORCH_CHECK(target.dim() == 1, "the targets have another shape than get() gave");
    return 2 * (target.is_floating_point() ? torch::mse_loss(output.squeeze(1), target)
                                           : torch::cross_entropy_loss(output, target));
  });
  if (const char* name = std::getenv("FURTHER_MODEL")) gossamer::add_model<Mixed>(name);
  gossamer::add_loop("steps", momentum_steps);
  gossamer::add_loop("rests", [](torch::nn::Sequential& net, gossamer::Work&) { return net->size(); });
}

void add_data() {
  gossamer::add_dataset("waves", 4, [](const Options& options, bool test) {
    Rows rows = test ? waves(gossamer::app_setting(options, "tests", 40)) : seeded_waves();
    rows.flaw = flaw_of(options);
    return rows;
  });
  gossamer::add_dataset("sums", 0, [](const Options&) {
    const torch::Tensor x = torch::randn({200, 3});
    return Rows(x, x.sum(1) / 2).map(torch::data::transforms::Stack<>());
  });
  gossamer::add_dataset("counting", 7, [](const Options&) {
    const torch::Tensor tokens = torch::randint(7, {100, 1}, torch::kLong) + torch::arange(5);
    return Rows(tokens % 7, (tokens + 1) % 7);
  });
  gossamer::add_dataset("channels_last", 12, [](const Options&) {
    return Rows(torch::eye(12).repeat({20, 1}).view({-1, 2, 2, 3}), torch::arange(12).repeat(20));
  });
  gossamer::add_dataset("endless", 2, [](const Options&) { return Endless(); });
}

int compare_with_hand(const std::string& file) try {
  const auto loaded = std::make_shared<Mixed>();
  gossamer::load(loaded, file);
  std::cout << (flat(*loaded) - flat(*fedavg_by_hand())).abs().max().item<float>() << '\n';
  return 0;
} catch (const gossamer::FileError& error) {
  std::cout << error.what() << '\n';
  return error.exit_code();
}

}  // namespace
}  // namespace own

extern "C" void add_own_methods() {
  own::add_modules();
  own::add_data();
  own::add_shapes();
  own::add_methods();
  gossamer::add_topology<own::Circle>("circle");
  gossamer::add_topology<own::Butterfly>("butterfly");
  gossamer::add_sync_mode<own::Barrier>("barrier");
  gossamer::add_sync_mode<own::Quorum>("quorum");
  gossamer::add_sync_mode<own::AtOnce>("at_once");
  gossamer::add_sync_mode<own::Leash>("leash");
  gossamer::add_sync_mode<own::Pairs>("pairs");
}

int main(int argc, char** argv) {
  const std::string command = argc == 3 ? argv[1] : "";
  if (command == "by-hand") return own::compare_with_hand(argv[2]);
  if (command == "tuned") {
    std::cout << own::distance_from_tuning(argv[2]) << '\n';
    return 0;
  }
  if (command == "save") {
    torch::save(own::fedavg_by_hand(), argv[2]);
    return 0;
  }
  add_own_methods();
  if (command == "forks") {
    const int listener = gossamer::testing::listen_at(argv[2]);
    std::cout << "ready" << std::endl;
    gossamer::testing::serve_ranks(listener);
  }
  gossamer::end_process(gossamer::run_program(argc, argv));
}
