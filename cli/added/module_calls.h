#pragma once

#include <torch/torch.h>

#include <concepts>
#include <functional>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace gossamer {

// The tensors of a data set's examples, each stacked along a first axis.
struct ExampleBatch {
  std::vector<at::Tensor> inputs, targets;
};

// Metrics by name. Each value is a mean over a batch.
using MetricValues = std::map<std::string, double>;

}  // namespace gossamer

// A user's loss or metrics as a function of the batch, whatever its own signature.
namespace gossamer::detail {

template <class Result>
using BatchFunction = std::function<Result(const ExampleBatch&)>;

struct ForwardPass {
  at::Tensor prediction{};           // undefined if the output does not begin with a tensor
  BatchFunction<at::Tensor> loss{};  // empty unless the user has given a loss
  BatchFunction<MetricValues> metrics{};
};

struct AnyNet {
  std::shared_ptr<torch::nn::Module> module;
  // Throws WrongSignature if forward() does not take this many tensors, or the loss does not take its result.
  std::function<ForwardPass(std::vector<at::Tensor>)> forward;
  ForwardPass without_forward;  // the loss and metrics that call the module themselves
  bool has_loss, has_metrics;
};

struct WrongSignature : std::invalid_argument {
  using invalid_argument::invalid_argument;
};

// Returns the batch's target. Throws unless it has exactly one.
const at::Tensor& only_target(const ExampleBatch& batch);

template <class Net>
std::shared_ptr<Net> pointer_to(std::shared_ptr<Net> net) {
  return net;
}
template <class Net>
std::shared_ptr<Net> pointer_to(const torch::nn::ModuleHolder<Net>& net) {
  return net.ptr();
}

template <class Result, class Net, std::derived_from<torch::nn::Module> Base>
BatchFunction<Result> bind_module(const std::shared_ptr<Net>& net,
                                  const std::function<Result(Base&, const ExampleBatch&)>& call) {
  return [=](const ExampleBatch& batch) { return call(*net, batch); };
}
template <class Result, class Net, std::derived_from<torch::nn::ModuleHolder<Net>> Holder>
BatchFunction<Result> bind_module(const std::shared_ptr<Net>& net,
                                  const std::function<Result(Holder&, const ExampleBatch&)>& call) {
  return [=](const ExampleBatch& batch) {
    Holder holder(net);
    return call(holder, batch);
  };
}

// True if Call's first argument is the module. Inspects the declared signature, since a trial call would
// instantiate a generic lambda's body.
template <class Call, class Net>
concept TakesModule = requires(std::shared_ptr<Net> net, Call call) {
  bind_module(net, std::function(call));
};

template <class Call, class Net, class Output, class Target>
concept TakesOutput = std::invocable<const Call&, Net&, const Output&, Target> ||
    std::invocable<const Call&, const Output&, Target>;

template <class Call, class Net>
concept NeedsNoOutput = std::is_null_pointer_v<Call> || TakesModule<Call, Net>;

template <class Call, class Net, class Output>
concept FitsOutput = NeedsNoOutput<Call, Net> || TakesOutput<Call, Net, Output, at::Tensor> ||
    TakesOutput<Call, Net, Output, const ExampleBatch&>;

template <class Result, class Net, class Call>
BatchFunction<Result> bind_without_output(const std::shared_ptr<Net>& net, const Call& call) {
  if constexpr (TakesModule<Call, Net>) {
    return bind_module(net, std::function(call));
  } else {
    return {};
  }
}

template <class Result, class Net, class Output, class Call>
BatchFunction<Result> bind_with_output(const std::shared_ptr<Net>& net, const Output& output,
                                       const Call& call) {
  if constexpr (NeedsNoOutput<Call, Net>) {
    return bind_without_output<Result>(net, call);
  } else {
    auto call_with = [=]<class Target>(const Target& target) -> Result {
      if constexpr (std::invocable<const Call&, Net&, const Output&, const Target&>) {
        return call(*net, output, target);
      } else {
        return call(output, target);
      }
    };
    if constexpr (TakesOutput<Call, Net, Output, at::Tensor>) {
      return [call_with](const ExampleBatch& batch) { return call_with(only_target(batch)); };
    } else {
      return call_with;
    }
  }
}

template <class Output>
at::Tensor first_tensor_of(const Output& output) {
  if constexpr (std::is_convertible_v<Output, at::Tensor>) {
    return output;
  } else if constexpr (requires { at::Tensor(std::get<0>(output)); }) {
    return std::get<0>(output);
  } else {
    return {};
  }
}

inline constexpr std::size_t kMostArguments = 8;

// Calls forward() with all inputs, by recursion: `taken` are those already turned into arguments.
template <class Net, class Loss, class Metrics, class... Taken>
ForwardPass call_forward(const std::shared_ptr<Net>& net, const Loss& loss, const Metrics& metrics,
                         std::vector<at::Tensor>& inputs, Taken&... taken) {
  constexpr std::size_t kTaken = sizeof...(Taken);
  if constexpr (kTaken < kMostArguments) {
    if (kTaken < inputs.size()) return call_forward(net, loss, metrics, inputs, taken..., inputs[kTaken]);
  }
  if constexpr (kTaken > 0 && requires { net->forward(taken...); }) {
    using Output = std::decay_t<decltype(net->forward(taken...))>;
    if constexpr (!std::is_void_v<Output> && FitsOutput<Loss, Net, Output> &&
                  FitsOutput<Metrics, Net, Output>) {
      const Output output = net->forward(taken...);
      return {first_tensor_of(output), bind_with_output<at::Tensor>(net, output, loss),
              bind_with_output<MetricValues>(net, output, metrics)};
    } else {
      throw WrongSignature(
          std::string(FitsOutput<Loss, Net, Output> ? "the metrics" : "the loss") +
          " must take the result of forward(), and a tensor or a const gossamer::ExampleBatch&");
    }
  } else {
    throw WrongSignature("the module has no forward() for " +
                         (kTaken == 1 ? "one tensor" : std::to_string(kTaken) + " tensors"));
  }
}

template <class Net, class Loss, class Metrics>
AnyNet adapt_module(const std::shared_ptr<Net>& net, const Loss& loss, const Metrics& metrics) {
  return {net,
          [=](std::vector<at::Tensor> inputs) { return call_forward(net, loss, metrics, inputs); },
          {{}, bind_without_output<at::Tensor>(net, loss), bind_without_output<MetricValues>(net, metrics)},
          !std::is_null_pointer_v<Loss>,
          !std::is_null_pointer_v<Metrics>};
}

}  // namespace gossamer::detail
