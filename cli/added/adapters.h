#pragma once

#include <torch/torch.h>

#include <concepts>
#include <functional>
#include <memory>
#include <string>

#include "cli/added/module_calls.h"
#include "comms/topologies/topology.h"
#include "datasets/dataset.h"
#include "server/sync/sync_policy.h"

namespace gossamer {
class Work;
}

// Type-erased wrappers of the user's modules, data sets and loops, so that the code that uses them need not
// be templates.
namespace gossamer::detail {

struct AnyDataset {
  std::size_t size;
  bool is_stacked;  // an example has a first axis of length 1
  std::function<ExampleBatch(std::size_t)> get;
};

// The properties of a data set that add_dataset() knows before it makes the set.
struct DatasetForm {
  std::int64_t classes;
  bool has_test;
  std::size_t inputs, targets;
};

using MakeNet = std::function<AnyNet(const ExampleShape&, const Options&)>;
using MakeDataset = std::function<AnyDataset(const Options&, bool test)>;
using AnyLoop = std::function<double(torch::nn::Module&, Work&)>;

// Returns the value of a user's setting app.NAME, or null if it is not given.
const std::string* find_app_setting(const Options& options, const std::string& key);
void add_module(const std::string& name, bool has_loss, const MakeNet& make);
void register_dataset(const std::string& name, const DatasetForm& form, const MakeDataset& make);
void register_loop(const std::string& name, const AnyLoop& loop, bool keeps_state);
void add_all_reduce(const std::string& name, const Registry<Topology>::Factory& make);
void register_sync_policy(const std::string& name, const Registry<SyncPolicy>::Factory& make);

// Lists a tensor, or a tuple, pair or array of them. An undefined tensor gives an empty list.
template <class Tensors>
std::vector<at::Tensor> as_tensor_list(const Tensors& tensors) {
  if constexpr (std::is_same_v<Tensors, at::Tensor>) {
    return std::vector(tensors.defined() ? 1 : 0, tensors);
  } else {
    return std::apply([](const auto&... each) { return std::vector<at::Tensor>{each...}; }, tensors);
  }
}

template <class Tensors>
inline constexpr std::size_t kTensorsIn = std::tuple_size_v<Tensors>;
template <>
inline constexpr std::size_t kTensorsIn<at::Tensor> = 1;
template <>
inline constexpr std::size_t kTensorsIn<torch::data::example::NoTarget> = 0;

// Traits of a data set's batch type: whether it is stacked, and its numbers of inputs and targets.
template <class Batch>
struct BatchForm;
template <class Inputs, class Targets>
struct BatchForm<torch::data::Example<Inputs, Targets>> {
  static constexpr bool kIsStacked = true;
  static constexpr std::size_t kInputs = kTensorsIn<Inputs>, kTargets = kTensorsIn<Targets>;
  static ExampleBatch tensors_of(const torch::data::Example<Inputs, Targets>& example) {
    ExampleBatch tensors{as_tensor_list(example.data), {}};
    if constexpr (kTargets > 0) tensors.targets = as_tensor_list(example.target);
    return tensors;
  }
};
template <>
struct BatchForm<at::Tensor> : BatchForm<torch::data::TensorExample> {};
template <class Example>
struct BatchForm<std::vector<Example>> : BatchForm<Example> {
  static constexpr bool kIsStacked = false;
  static ExampleBatch tensors_of(const std::vector<Example>& batch) {
    return BatchForm<Example>::tensors_of(batch.at(0));
  }
};

// Wraps a user's data set. Reads one example at a time, so no transform can mix the examples of a batch.
template <class Data>
AnyDataset adapt_dataset(Data dataset) {
  using Form = BatchForm<typename Data::BatchType>;
  const auto data = std::make_shared<Data>(std::move(dataset));
  return {data->size().value_or(0), Form::kIsStacked,
          [data](std::size_t index) { return Form::tensors_of(data->get_batch({index})); }};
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
