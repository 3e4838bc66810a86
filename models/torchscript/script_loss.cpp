#include "models/torchscript/script_loss.h"

#include <torch/csrc/jit/passes/inliner.h>
#include <torch/csrc/jit/runtime/graph_executor.h>

#include <stdexcept>

#include "core/error.h"
#include "models/torchscript/script_rewrite.h"

namespace gossamer {
namespace {

torch::jit::Method find_loss_method(const torch::jit::Module& module, const std::string& path) {
  if (was_exported(module))
    throw ConfigError(
        "model.loss = module: " + path +
        " comes from torch.export, which keeps no method loss(); save the module as TorchScript");
  const auto method = module.find_method("loss");
  if (!method)
    throw ConfigError("model.loss = module: " + path +
                      " has no method loss(output, target); mark it with @torch.jit.export, or name it in "
                      "trace_module()");
  return *method;
}

void check_loss_node(const torch::jit::Node* node, const ScriptEffects& effects, const std::string& path) {
  if (node->isNondeterministic() || applies_dropout(node))
    throw FileError(path + ": loss() draws random numbers; draw them in forward(), which may return a tuple");
  const bool assigns = node->kind() == c10::prim::SetAttr;
  if (!assigns && node->kind() != c10::prim::GetAttr) return;
  const std::string& name = node->s(c10::attr::name);
  if (assigns) throw FileError(path + ": loss() assigns the attribute " + name + "; only forward() may");
  // The attribute's gradient would be lost between forward() and loss().
  if (effects.assigned.contains({node->input(0)->type().get(), name}))
    throw FileError(path + ": loss() reads the attribute " + name +
                    ", which forward() assigns; return the value in a tuple, behind the prediction");
}

}  // namespace

ScriptLoss::ScriptLoss(const torch::jit::Module& module, const ScriptEffects& effects,
                       const std::string& path)
    : method_(find_loss_method(module, path)) {
  const auto graph = method_.graph()->copy();
  torch::jit::Inline(*graph);
  for (const torch::jit::Node* node : all_nodes(graph->block())) check_loss_node(node, effects, path);
}

at::Tensor ScriptLoss::operator()(const c10::IValue& output, const at::Tensor& target) {
  // Turns off the optimising executor, or the loss would depend on how often it ran before.
  const torch::jit::GraphOptimizerEnabledGuard plain_execution(false);
  auto& function = target.is_cpu() ? on_cpu_ : on_gpu_;
  if (!function) function = with_graph(method_, for_device(*method_.graph(), target.device()));
  const c10::IValue result = (*function)({method_.owner()._ivalue(), output, c10::IValue(target)});
  if (!result.isTensor() || result.toTensor().numel() != 1 || !result.toTensor().is_floating_point())
    throw std::runtime_error("it has to return a tensor with one number, the mean loss of the batch");
  return result.toTensor().reshape({});
}

}  // namespace gossamer
