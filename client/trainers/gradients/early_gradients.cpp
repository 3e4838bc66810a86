#include "client/trainers/gradients/early_gradients.h"

#include <torch/csrc/autograd/function.h>
#include <torch/csrc/autograd/utils/lambda_post_hook.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "client/trainers/gradients/gradients.h"
#include "core/error.h"

namespace gossamer {
namespace {

namespace autograd = torch::autograd;

// Counts, during its lifetime, how often autograd has accumulated each parameter's gradient.
class AccumulationHooks {
 public:
  explicit AccumulationHooks(const std::vector<at::Tensor>& parameters) : hooks_(parameters.size()) {
    for (std::size_t i = 0; i < parameters.size(); ++i) {
      Hook& hook = hooks_[i];
      hook.node = autograd::impl::try_get_grad_accumulator(parameters[i]);
      if (!hook.node) continue;
      hook.key = hook.node->add_post_hook(std::make_unique<autograd::utils::LambdaPostHook>(
          [this, &hook](const autograd::variable_list& outputs, const autograd::variable_list&) {
            ++hook.count;
            if (after_each) after_each();
            return outputs;
          }));
    }
  }
  ~AccumulationHooks() {
    for (const Hook& hook : hooks_) {
      if (hook.node) hook.node->del_post_hook(hook.key);
    }
  }
  AccumulationHooks(const AccumulationHooks&) = delete;
  AccumulationHooks& operator=(const AccumulationHooks&) = delete;

  int count(std::size_t i) const { return hooks_[i].count; }
  bool is_awaited(std::size_t i) const { return hooks_[i].node && hooks_[i].count == 0; }

  std::function<void()> after_each;

 private:
  struct Hook {
    decltype(autograd::impl::try_get_grad_accumulator(
        at::Tensor())) node;  // null if no graph has the parameter
    std::uintptr_t key = 0;
    int count = 0;
  };
  std::vector<Hook> hooks_;
};

}  // namespace

void EarlyGradients::backward(const at::Tensor& loss, GradientFlow& flow, const Send& send) {
  const std::vector<at::Tensor>& parameters = model_.parameters();
  std::size_t left = parameters.size();
  const auto send_next = [&](bool is_early) {
    --left;
    send(left, take_gradient(parameters[left]), is_early);
  };
  if (!flow.overlaps()) {
    loss.backward();
    while (left > 0) send_next(false);
    return;
  }
  AccumulationHooks hooks(parameters);
  if (accumulates_once_.value_or(false)) {
    hooks.after_each = [&] {
      while (left > 0 && !hooks.is_awaited(left - 1)) send_next(true);
    };
    flow.overlap([&] { loss.backward(); });
  } else {
    loss.backward();
  }
  accumulates_once_ = accumulates_once_.value_or(true);
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    if (!parameters[i].grad().defined()) continue;
    if (i >= left)
      throw RunError("the gradient of " + model_.layout()->tensors()[i].name +
                     " has changed after it was sent; a module that nests backward passes must do so in its "
                     "first step too");
    if (hooks.count(i) != 1) accumulates_once_ = false;
  }
  while (left > 0) send_next(false);
}

}  // namespace gossamer
