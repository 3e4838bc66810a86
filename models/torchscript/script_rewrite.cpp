#include "models/torchscript/script_rewrite.h"

#include <torch/csrc/jit/ir/constants.h>
#include <torch/csrc/jit/ir/ir.h>
#include <torch/csrc/jit/passes/constant_propagation.h>
#include <torch/csrc/jit/passes/inliner.h>

#include <algorithm>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "models/kernels/product_kernels.h"
#include "models/torchscript/script_devices.h"
#include "models/torchscript/script_graph.h"
#include "models/torchscript/script_operators.h"

namespace gossamer {
namespace {

namespace jit = torch::jit;

bool is_one_of_operators(const jit::Node* node, std::initializer_list<std::string_view> names) {
  return node != nullptr && std::ranges::contains(names, node->kind().toQualString());
}

// Returns whether a node may change the gradient mode, as a `with` block or a call that is not inlined may.
bool may_switch_gradients(jit::Node* node) {
  return is_one_of_operators(node,
                             {"prim::Enter", "prim::Exit", "aten::set_grad_enabled", "prim::CallMethod"}) ||
         std::ranges::any_of(node->blocks(), [](jit::Block* inner) {
           return std::ranges::any_of(all_nodes(inner), may_switch_gradients);
         });
}

// Returns the only user of the node's result; null unless it is in the same block and gradient mode.
jit::Node* only_user(jit::Node* node) {
  if (node == nullptr || node->outputs().size() != 1 || node->output()->uses().size() != 1) return nullptr;
  jit::Node* const user = node->output()->uses().front().user;
  if (user->owningBlock() != node->owningBlock()) return nullptr;
  for (jit::Node* between = node->next(); between != user; between = between->next()) {
    if (may_switch_gradients(between)) return nullptr;
  }
  return user;
}

// Returns the value as a list of integers; {-1} unless it is such a constant.
std::vector<std::int64_t> constant_list(const jit::Value* value) {
  const auto constant = jit::toIValue(value);
  return constant && constant->isIntList() ? constant->toIntVector() : std::vector<std::int64_t>{-1};
}

bool is_constant_false(const jit::Value* value) { return !jit::constant_as<bool>(value).value_or(true); }

bool is_relu(const jit::Node* node) { return is_one_of_operators(node, {"aten::relu", "aten::relu_"}); }

bool is_2x2_max_pool(const jit::Node* node) {
  const auto all_are = [&](std::size_t input, std::int64_t expected) {
    return std::ranges::all_of(constant_list(node->input(input)),
                               [&](std::int64_t value) { return value == expected; });
  };
  // Inputs 1 to 5 are kernel, stride (empty: the kernel's), padding, dilation and ceil_mode.
  return is_one_of_operators(node, {"aten::max_pool2d"}) && all_are(1, 2) && all_are(2, 2) && all_are(3, 0) &&
         all_are(4, 1) && is_constant_false(node->input(5));
}

// Returns the arguments of conv1d() or conv2d(), by `axes`; empty for other nodes, and for a named padding.
std::vector<jit::Value*> convolution_arguments(jit::Node* node, std::size_t axes) {
  const auto in = node->inputs();
  if (is_one_of_operators(node, {axes == 1 ? "aten::conv1d" : "aten::conv2d"}) &&
      in[4]->type()->kind() == c10::TypeKind::ListType)
    return in.vec();
  // A trace has the general form: in[3] is the stride, in[6] whether it is transposed, in[8] the groups.
  if (is_one_of_operators(node, {"aten::_convolution"}) && constant_list(in[3]).size() == axes &&
      constant_list(in[3]).front() > 0 && is_constant_false(in[6]))
    return {in[0], in[1], in[2], in[3], in[4], in[5], in[8]};
  return {};
}

bool is_convolution(jit::Node* node) {
  return !convolution_arguments(node, 1).empty() || !convolution_arguments(node, 2).empty();
}

// Replaces `chain`, in which each node is the only user of the one before, by one call of `name`.
void replace_chain(std::vector<jit::Node*> chain, const char* name,
                   const std::vector<jit::Value*>& arguments) {
  jit::Node* const fast = chain.front()->owningGraph()->create(c10::Symbol::fromQualString(name), arguments,
                                                               chain.back()->outputs().size());
  fast->insertBefore(chain.front())->setSourceRange(chain.front()->sourceRange());
  chain.back()->replaceAllUsesWith(fast);
  for (; !chain.empty(); chain.pop_back()) chain.back()->destroy();
}

void replace_convolution(jit::Node* node) {
  jit::Node *const second = only_user(node), *const third = only_user(second);
  if (const auto arguments = convolution_arguments(node, 1); !arguments.empty()) {
    replace_chain({node}, kScriptSequenceConvolution, arguments);
  } else if ((is_relu(second) && is_2x2_max_pool(third)) || (is_2x2_max_pool(second) && is_relu(third))) {
    replace_chain({node, second, third}, kScriptPooledConvolution, convolution_arguments(node, 2));
  } else {
    replace_chain({node}, kScriptConvolution, convolution_arguments(node, 2));
  }
}

void replace_norm(jit::Node* node) {
  const bool of_groups = is_one_of_operators(node, {"aten::group_norm"});
  if (jit::Node* const next = only_user(node); is_relu(next)) {
    replace_chain({node, next}, of_groups ? kScriptGroupNormRelu : kScriptNormRelu, node->inputs().vec());
  } else {
    replace_chain({node}, of_groups ? kScriptGroupNorm : kScriptNorm, node->inputs().vec());
  }
}

bool is_attention(const jit::Node* node) {
  return is_one_of_operators(node, {"aten::scaled_dot_product_attention"});
}

// Returns a node's inputs, plus attention's `scale` and `enable_gqa` if an older libtorch lacks them.
std::vector<jit::Value*> all_arguments(jit::Node* node) {
  std::vector<jit::Value*> arguments = node->inputs().vec();
  const jit::WithInsertPoint before(node);
  if (is_attention(node) && arguments.size() == 6)
    arguments.push_back(node->owningGraph()->insertConstant(c10::IValue()));
  if (is_attention(node) && arguments.size() == 7)
    arguments.push_back(node->owningGraph()->insertConstant(false));
  return arguments;
}

// Replaces each node for which `operator_for` returns a name. Returns whether there was one.
bool replace_operators(jit::Graph& graph, const char* (*operator_for)(const jit::Node*)) {
  bool found = false;
  for (jit::Node* node : all_nodes(graph.block())) {
    const char* const name = operator_for(node);
    if (name == nullptr) continue;
    register_script_operators();
    replace_chain({node}, name, all_arguments(node));
    found = true;
  }
  return found;
}

const char* product_replacement(const jit::Node* node) {
  if (is_attention(node)) return kScriptFusedAttention;
  // The form with out= has a fourth input, and is left alone.
  return is_one_of_operators(node, {"aten::linear"}) && node->inputs().size() == 3 &&
                 products_beat_blas(SIZE_MAX)
             ? kScriptLinear
             : nullptr;
}

// Returns the operator that replaces an lstm() node; null for other nodes, and for packed sequences.
const char* lstm_replacement(const jit::Node* node) {
  return node->kind() == c10::aten::lstm && find_input_index(node, {"batch_first"}) ? kScriptLstm : nullptr;
}

// Returns whether the node is one of the fast layers whose result may have its channels last.
bool may_return_channels_last(const jit::Node* node) {
  return is_one_of_operators(node, {kScriptConvolution, kScriptPooledConvolution, kScriptSequenceConvolution,
                                    kScriptNorm, kScriptNormRelu, kScriptGroupNorm, kScriptGroupNormRelu});
}

// Returns whether the operator takes any memory layout, and returns a new tensor that may have the same.
bool preserves_layout(const jit::Node* node) {
  if (!is_one_of_operators(node, {"aten::relu", "aten::hardtanh", "aten::silu", "aten::hardswish",
                                  "aten::leaky_relu", "aten::sigmoid", "aten::tanh", "aten::avg_pool2d",
                                  "aten::add", "aten::mul", "aten::max_pool2d", "aten::adaptive_avg_pool2d",
                                  "aten::max_pool1d", "aten::adaptive_avg_pool1d"}))
    return false;
  return node->maybeSchema() != nullptr && !node->schema().is_mutable();  // not the form with out=
}

bool changes_in_place(const jit::Node* node) {
  return is_one_of_operators(node, {"aten::relu_", "aten::hardtanh_", "aten::silu_", "aten::hardswish_",
                                    "aten::leaky_relu_", "aten::add_", "aten::mul_"});
}

// Returns whether a use depends on the image's memory layout, as view() and libtorch's random draws do.
bool memory_layout_matters(const jit::Value* image) {
  return std::ranges::any_of(image->uses(), [](const jit::Use& use) {
    if (changes_in_place(use.user)) return use.offset == 0 && memory_layout_matters(use.user->output());
    return !may_return_channels_last(use.user) && !preserves_layout(use.user) &&
           !is_one_of_operators(use.user, {"aten::size", "aten::dim"});
  });
}

void insert_operator_after(jit::Node* node, const char* name) {
  jit::Node* const next = node->owningGraph()->create(c10::Symbol::fromQualString(name));
  node->output()->replaceAllUsesWith(next->insertAfter(node)->output());
  next->addInput(node->output());
}

// Inserts a node that makes the gradient of this input contiguous.
void make_input_gradient_contiguous(jit::Node* node, std::size_t input) {
  jit::Node* const guard = node->owningGraph()->create(c10::Symbol::fromQualString(kScriptContiguousGradient),
                                                       {node->input(input)});
  node->replaceInput(input, guard->insertBefore(node)->output());
}

// libtorch's GELU leaves its result unwritten if the input is contiguous and the gradient is not, as behind
// permute(). Its batch norm misreads some such gradients. Returns whether the graph has either.
bool guard_fragile_gradients(jit::Graph& graph) {
  bool found = false;
  for (jit::Node* node : all_nodes(graph.block())) {
    const bool is_norm = is_one_of_operators(node, {"aten::batch_norm", "aten::instance_norm"});
    if (!is_norm && !is_one_of_operators(node, {"aten::gelu", "aten::gelu_"})) continue;
    register_script_operators();
    // The guard hooks this operator's autograd node, so it acts whichever node uses the result.
    insert_operator_after(node, is_norm ? kScriptSafeNormGradient : kScriptContiguousGradient);
    found = true;
  }
  return found;
}

// Makes the gradients contiguous that leave the channels-last part of the graph through this node.
void restore_gradient_layouts(jit::Node* node, const std::unordered_set<const jit::Value*>& rearranged) {
  const std::size_t images = may_return_channels_last(node) ? 1 : node->inputs().size();
  for (std::size_t i = 0; i < images; ++i) {
    const jit::Value* const input = node->input(i);
    if (!rearranged.contains(input) && input->type()->kind() == c10::TypeKind::TensorType)
      make_input_gradient_contiguous(node, i);
  }
}

// Converts channels-last tensors back if a use needs it, before their first use, so all users see one tensor.
void restore_layouts(jit::Graph& graph) {
  std::unordered_set<const jit::Value*> rearranged;
  const auto is_rearranged = [&](const jit::Value* value) { return rearranged.contains(value); };
  for (jit::Node* node : all_nodes(graph.block())) {
    if (changes_in_place(node) && is_rearranged(node->input(0))) {
      rearranged.insert(node->output());
      restore_gradient_layouts(node, rearranged);
    }
    if (!may_return_channels_last(node) &&
        !(preserves_layout(node) && std::ranges::any_of(node->inputs(), is_rearranged)))
      continue;
    restore_gradient_layouts(node, rearranged);
    if (memory_layout_matters(node->output())) {
      insert_operator_after(node, kScriptContiguous);
    } else {
      rearranged.insert(node->output());
    }
  }
}

bool make_gradient_dense(jit::Node* node) {
  const auto flag = find_input_index(node, {"sparse", "sparse_grad"});
  if (!flag || node->input(*flag)->type()->kind() != c10::TypeKind::BoolType ||
      !jit::constant_as<bool>(node->input(*flag)).value_or(true))
    return false;
  const jit::WithInsertPoint before(node);
  node->replaceInput(*flag, node->owningGraph()->insertConstant(false));
  return true;
}

bool is_in_attention_layer(const jit::Node* node) {
  const auto source = node->sourceRange().source();
  if (!source || !source->filename()) return false;
  const std::string& file = *source->filename();
  return file.contains("torch/nn/modules/transformer") || file.contains("torch/nn/modules/activation");
}

// Turns off an attention layer's fused inference by its autocast check, which has no other purpose.
bool avoid_fused_inference(jit::Node* node) {
  if (std::string_view(node->kind().toQualString()) != "aten::is_autocast_enabled" ||
      !is_in_attention_layer(node))
    return false;
  const jit::WithInsertPoint before(node);
  node->output()->replaceAllUsesWith(node->owningGraph()->insertConstant(true));
  node->destroy();
  return true;
}

// Drops a traced convolution's arguments after the ninth: the tracing process's TF32 and cuDNN choices.
void drop_traced_settings(jit::Node* node) {
  constexpr std::size_t kArguments = 9;
  if (is_one_of_operators(node, {"aten::_convolution"}))
    replace_chain({node}, "aten::convolution", node->inputs().slice(0, kArguments).vec());
}

// Changes an inlined copy of forward() so that it can train here, with the same results: sparse gradients
// become dense, and PyTorch's attention layers do without their fused operators for inference, whose masks
// have another meaning in older versions of libtorch. Returns whether it has changed the graph.
bool make_graph_trainable(jit::Graph& graph, at::Device device = at::kCPU) {
  bool changed = move_graph_to_device(graph, device);
  for (jit::Node* node : all_nodes(graph.block())) {
    if (make_gradient_dense(node) || avoid_fused_inference(node)) changed = true;
  }
  return changed;
}

}  // namespace

std::shared_ptr<torch::jit::Graph> with_fast_layers(torch::jit::Graph& forward) {
  std::shared_ptr<jit::Graph> graph = forward.copy();
  jit::Inline(*graph);
  make_graph_trainable(*graph);
  jit::ConstantPropagation(graph);
  std::vector<jit::Node*> convolutions, norms;
  for (jit::Node* node : all_nodes(graph->block())) {
    if (is_one_of_operators(node, {"aten::grad", "aten::backward"}))
      return nullptr;  // the layers have no second derivative
    if (is_convolution(node)) convolutions.push_back(node);
    if (is_one_of_operators(node, {"aten::batch_norm", "aten::group_norm"})) norms.push_back(node);
  }
  bool is_faster = replace_operators(*graph, product_replacement);
  if (!convolutions.empty()) {
    register_script_operators();
    std::ranges::for_each(convolutions, replace_convolution);
    std::ranges::for_each(norms, replace_norm);
    restore_layouts(*graph);
    is_faster = true;
  }
  if (replace_operators(*graph, lstm_replacement)) is_faster = true;
  if (!is_faster) return nullptr;
  replace_operators(*graph, dropout_replacement);
  guard_fragile_gradients(*graph);
  return graph;
}

std::shared_ptr<torch::jit::Graph> with_safe_gradients(torch::jit::Graph& forward) {
  std::shared_ptr<jit::Graph> graph = forward.copy();
  jit::Inline(*graph);
  const bool is_mended = make_graph_trainable(*graph), drops = replace_operators(*graph, dropout_replacement);
  return guard_fragile_gradients(*graph) || is_mended || drops ? graph : nullptr;
}

std::shared_ptr<torch::jit::Graph> for_device(torch::jit::Graph& method, c10::Device device) {
  std::shared_ptr<jit::Graph> graph = method.copy();
  jit::Inline(*graph);
  make_graph_trainable(*graph, device);
  if (!device.is_cpu()) std::ranges::for_each(all_nodes(graph->block()), drop_traced_settings);
  guard_fragile_gradients(*graph);
  return graph;
}

}  // namespace gossamer
