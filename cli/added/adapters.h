#pragma once

#include <torch/torch.h>

#include <concepts>
#include <functional>
#include <memory>
#include <string>

#include "client/datasets/dataset.h"
#include "comms/topologies/topology.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
class Work;
}

// Erases the user's types, so that all other code is compiled into the library.
namespace gossamer::detail {

struct ForwardPass {
  at::Tensor prediction;
  std::function<at::Tensor(const at::Tensor& target)> loss{};  // empty without a loss of its own
};

struct AnyNet {
  std::shared_ptr<torch::nn::Module> module;
  std::function<ForwardPass(at::Tensor&&)> forward;
};

struct AnyDataset {
  std::size_t size;
  bool is_stacked;  // an example has a first axis of length 1
  std::function<torch::data::Example<>(std::size_t)> get;
};

using MakeNet = std::function<AnyNet(const ExampleShape&, const Options&)>;
using MakeDataset = std::function<AnyDataset(const Options&, bool test)>;
using AnyLoop = std::function<double(torch::nn::Module&, Work&)>;

void add_module(const std::string& name, bool has_loss, const MakeNet& make);
void add_examples(const std::string& name, std::int64_t classes, bool has_test, const MakeDataset& make);
void add_steps(const std::string& name, const AnyLoop& loop);
void add_all_reduce(const std::string& name, const Registry<Topology>::Factory& make);
void add_policy(const std::string& name, const Registry<SyncPolicy>::Factory& make);

template <class Net>
std::shared_ptr<Net> pointer_to(std::shared_ptr<Net> net) {
  return net;
}
template <class Net>
std::shared_ptr<Net> pointer_to(const torch::nn::ModuleHolder<Net>& net) {
  return net.ptr();
}

template <class Net, class Loss>
AnyNet adapt_module(const std::shared_ptr<Net>& net, const Loss& loss) {
  const auto forward = [=](at::Tensor&& input) {
    const auto output = net->forward(input);
    ForwardPass pass;
    if constexpr (std::is_convertible_v<decltype(output), at::Tensor>) {
      pass.prediction = output;
    } else {
      pass.prediction = std::get<0>(output);
    }
    if constexpr (std::is_invocable_v<Loss, Net&, decltype(output), at::Tensor>) {
      pass.loss = [=](const at::Tensor& target) { return loss(*net, output, target); };
    } else if constexpr (!std::is_null_pointer_v<Loss>) {
      pass.loss = [=](const at::Tensor& target) { return loss(output, target); };
    }
    return pass;
  };
  return {net, forward};
}

// One example at a time, so that no transform can make it depend on the others of a batch.
template <class Data>
AnyDataset adapt_dataset(Data dataset) {
  constexpr bool kIsStacked = std::is_same_v<typename Data::BatchType, torch::data::Example<>>;
  const auto data = std::make_shared<Data>(std::move(dataset));
  const auto get = [data](std::size_t index) -> torch::data::Example<> {
    if constexpr (kIsStacked) {
      return data->get_batch({index});
    } else {
      return std::move(data->get_batch({index}).at(0));
    }
  };
  return {data->size().value_or(0), kIsStacked, get};
}

template <class Result, class Net>
AnyLoop adapt_loop(const std::string& name, std::function<Result(Net&, Work&)> loop) {
  return [name, loop = std::move(loop)](torch::nn::Module& module, Work& work) -> double {
    auto* const net = module.as<Net>();
    if (net == nullptr)
      throw ConfigError("algorithm.name = " + name + ": the loop's first argument is not a " + module.name() +
                        "; give the model.name of its module");
    if constexpr (std::is_base_of_v<torch::nn::Module, Net>) {
      return loop(*net, work);
    } else {
      Net holder(std::shared_ptr<typename Net::ContainedType>(module.shared_from_this(), net));
      return loop(holder, work);
    }
  };
}

template <class Method>
std::unique_ptr<Method> construct([[maybe_unused]] const Options& options) {
  if constexpr (std::is_constructible_v<Method, const Options&>) {
    return std::make_unique<Method>(options);
  } else {
    return std::make_unique<Method>();
  }
}

}  // namespace gossamer::detail
