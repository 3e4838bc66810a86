#include "models/torchscript/script_devices.h"

#include <torch/csrc/jit/ir/constants.h>
#include <torch/csrc/jit/passes/constant_propagation.h>

#include <algorithm>
#include <string_view>

#include "models/torchscript/script_graph.h"

namespace gossamer {
namespace {

torch::jit::Value* insert_device_move(torch::jit::Value* tensor, at::Device device) {
  return tensor->owningGraph()->insert(c10::aten::to, {tensor, c10::IValue(device)});
}

// Replaces x.cuda() or x.cpu() by a move to `device`. Returns whether the node was such a call.
bool replace_device_move(torch::jit::Node* node, at::Device device) {
  const std::string_view name = node->kind().toQualString();
  if (name != "aten::cuda" && (name != "aten::cpu" || device.is_cpu())) return false;
  node->output()->replaceAllUsesWith(insert_device_move(node->input(0), device));
  node->destroy();
  return true;
}

bool replace_named_device(torch::jit::Node* node, at::Device device) {
  if (node->outputs().size() != 1 || node->output()->type()->kind() != c10::TypeKind::DeviceObjType)
    return false;
  if (node->kind() == c10::prim::Constant) {
    if (torch::jit::toIValue(node->output())->toDevice() == device) return false;
  } else if (node->kind() == c10::aten::device) {
    const auto named = torch::jit::runNodeIfInputsAreConstant(node);
    if (named && named->front().toDevice() == device) return false;
  } else if (node->kind() != c10::prim::GetAttr) {
    return false;
  }
  node->output()->replaceAllUsesWith(node->owningGraph()->insertConstant(device));
  return true;
}

// Moves a constant tensor to the device. Single integers stay: a trace computes sizes from them, for which
// the host should not wait.
void move_constant_to_device(torch::jit::Node* node, at::Device device) {
  if (node->kind() != c10::prim::Constant || !node->hasAttribute(c10::attr::value) ||
      node->kindOf(c10::attr::value) != torch::jit::AttributeKind::t)
    return;
  const at::Tensor& tensor = node->t(c10::attr::value);
  if (!tensor.defined() || (tensor.dim() == 0 && !tensor.is_floating_point())) return;
  node->t_(c10::attr::value, tensor.to(device))->output()->setType(c10::TensorType::get());
}

// Sets the device of a factory call such as torch.arange(n), which would make its result on the CPU.
void set_factory_device(torch::jit::Node* node, at::Device device) {
  const auto place = find_input_index(node, {"device"});
  const auto is_tensor = [](const torch::jit::Value* value) {
    return value->type()->kind() == c10::TypeKind::TensorType;
  };
  if (place && node->input(*place)->mustBeNone() && std::ranges::none_of(node->inputs(), is_tensor))
    node->replaceInput(*place, node->owningGraph()->insertConstant(device));
}

// Moves the lengths of packed sequences to and from the CPU, the only device on which libtorch handles them.
void move_packed_lengths(torch::jit::Node* node, at::Device device) {
  if (node->kind() == c10::aten::_pack_padded_sequence)
    node->replaceInput(1, insert_device_move(node->input(1), at::kCPU));
  if (node->kind() != c10::aten::_pad_packed_sequence) return;
  const torch::jit::WithInsertPoint behind(node->next());
  torch::jit::Value* const lengths = insert_device_move(node->output(1), device);
  node->output(1)->replaceAllUsesAfterNodeWith(lengths->node(), lengths);
}

}  // namespace

bool move_graph_to_device(torch::jit::Graph& graph, at::Device device) {
  bool changed = !device.is_cpu();
  for (torch::jit::Node* node : all_nodes(graph.block())) {
    const torch::jit::WithInsertPoint before(node);
    if (replace_device_move(node, device)) {
      changed = true;
      continue;
    }
    if (replace_named_device(node, device)) changed = true;
    if (device.is_cpu()) continue;
    move_constant_to_device(node, device);
    set_factory_device(node, device);
    move_packed_lengths(node, device);
  }
  return changed;
}

}  // namespace gossamer
