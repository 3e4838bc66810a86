#include "models/batching/batched_pass.h"

#include <ATen/core/builtin_function.h>
#include <torch/csrc/jit/api/function_impl.h>
#include <torch/csrc/jit/ir/constants.h>
#include <torch/csrc/jit/ir/ir.h>
#include <torch/csrc/jit/passes/inliner.h>

#include <algorithm>
#include <string>

namespace gossamer {
namespace {

// Returns the value with `change` applied to each of its tensors.
c10::IValue map_tensors(const c10::IValue& value,
                        const std::function<at::Tensor(const at::Tensor&)>& change) {
  if (value.isTensor()) return change(value.toTensor());
  if (value.isTuple()) {
    std::vector<c10::IValue> elements = value.toTupleRef().elements().vec();
    for (c10::IValue& element : elements) element = map_tensors(element, change);
    return c10::ivalue::Tuple::createNamed(std::move(elements), value.toTupleRef().type());
  }
  if (value.isList()) {
    const c10::impl::GenericList list = value.toList().copy();
    for (std::size_t i = 0; i < list.size(); ++i) list.set(i, map_tensors(list.get(i), change));
    return list;
  }
  if (!value.isGenericDict()) return value;
  const c10::impl::GenericDict dictionary = value.toGenericDict().copy();
  for (const auto& entry : dictionary) entry.setValue(map_tensors(entry.value(), change));
  return dictionary;
}

// Runs a node that only packs or unpacks containers, for which TorchScript has no operator. Returns false for
// any other node.
bool try_run_container_node(const torch::jit::Node* node, torch::jit::Stack& stack) {
  namespace prim = c10::prim;
  const c10::Symbol kind = node->kind();
  if (kind == prim::ListConstruct) {
    const c10::impl::GenericList list(node->output()->type()->containedType(0));
    for (const c10::IValue& element : stack) list.push_back(element);
    stack.assign(1, list);
  } else if (kind == prim::DictConstruct) {
    const c10::TypePtr type = node->output()->type();
    const c10::impl::GenericDict dictionary(type->containedType(0), type->containedType(1));
    for (std::size_t i = 0; i < stack.size(); i += 2) dictionary.insert_or_assign(stack[i], stack[i + 1]);
    stack.assign(1, dictionary);
  } else if (kind == prim::TupleConstruct) {
    const c10::IValue tuple = c10::ivalue::Tuple::createNamed(stack, node->output()->type());
    stack.assign(1, tuple);
  } else if (kind == prim::ListUnpack) {
    stack = stack[0].toListRef().vec();
  } else if (kind == prim::TupleUnpack) {
    stack = stack[0].toTupleRef().elements().vec();
  } else if (kind == prim::isinstance) {
    const c10::TypePtr type = stack[0].type();
    stack[0] = std::ranges::any_of(node->tys(c10::attr::types), [&](const c10::TypePtr& candidate) {
      return type->isSubtypeOf(*candidate);
    });
  } else {
    return kind == prim::unchecked_cast;
  }
  return true;
}

bool is_no_grad(const torch::jit::Value* value) {
  const auto type = value->type()->cast<c10::ClassType>();
  return type && type->name() && type->name()->name() == "no_grad";
}

// Runs a node of `with torch.no_grad()`, whose object holds the previous mode. Returns false for others.
bool try_run_no_grad_node(const torch::jit::Node* node, torch::jit::Stack& stack) {
  namespace prim = c10::prim;
  const c10::Symbol kind = node->kind();
  if (kind == prim::CreateObject && is_no_grad(node->output())) {
    const auto type = node->output()->type()->expect<c10::ClassType>();
    stack.assign(1, c10::ivalue::Object::create({type->compilation_unit(), type}, type->numAttributes()));
  } else if (kind == prim::SetAttr && is_no_grad(node->input(0)) && stack[1].isBool()) {
    stack[0].toObject()->setAttr(node->s(c10::attr::name), stack[1]);
    stack.clear();
  } else if ((kind == prim::Enter || kind == prim::Exit) && is_no_grad(node->input(0))) {
    const c10::IValue outer_mode = at::GradMode::is_enabled();
    const auto object = stack[0].toObject();
    at::GradMode::set_enabled(kind == prim::Exit && object->getAttr("prev").toBool());
    object->setAttr("prev", outer_mode);
    stack.assign(node->outputs().size(), c10::IValue());
  } else {
    return false;
  }
  return true;
}

std::string missing_rule_message(const std::string& name) {
  for (const char* conversion :
       {"aten::Bool", "aten::Int", "aten::Float", "aten::item", "aten::ScalarImplicit"}) {
    if (name == conversion) return "a branch or a number depends on the values of a tensor (" + name + ")";
  }
  if (name == "prim::SetAttr") return "forward() assigns to an attribute";
  if (name == "prim::CreateObject") return "forward() makes an object";
  return name + " is not known to keep examples apart";
}

}  // namespace

BatchedPass::BatchedPass(const torch::jit::Module& module, torch::jit::Function& forward,
                         const NamedTensors& parameters)
    : graph_(torch::jit::toGraphFunction(forward).graph()->copy()),
      schema_(forward.getSchema()),
      parameters_(parameters),
      has_hooks_(!module.type()->getForwardPreHooks().empty() || !module.type()->getForwardHooks().empty()) {
  torch::jit::Inline(*graph_);
}

std::unique_ptr<torch::jit::Function> BatchedPass::tracing(std::int64_t examples,
                                                           std::vector<LayerTrace>& traces) {
  if (has_hooks_) throw NotBatchable("the module has a hook of its own");
  return std::make_unique<torch::jit::BuiltinOpFunction>(
      "forward", schema_, [this, examples, &traces](torch::jit::Stack& stack) {
        const at::AutoGradMode restored(true);  // restores the mode even if the pass ends inside no_grad()
        BatchedValues values(examples, parameters_, traces);
        try {
          run(stack, values);
        } catch (...) {
          variables_.clear();
          throw;
        }
        variables_.clear();
      });
}

void BatchedPass::run(torch::jit::Stack& stack, BatchedValues& values) {
  for (c10::IValue& argument : stack)
    argument =
        map_tensors(argument, [&](const at::Tensor& x) { return values.mark_batched(x.unsqueeze(1)); });
  run_block(graph_->block(), stack, values);
  stack.at(0) = map_tensors(stack[0], [&](const at::Tensor& y) {
    const at::Tensor all = values.batched(y);
    return all.dim() > 1 ? all.flatten(0, 1) : all;
  });
  values.finish();
}

void BatchedPass::load(at::ArrayRef<torch::jit::Value*> names, torch::jit::Stack& stack) const {
  stack.clear();
  for (const torch::jit::Value* name : names) stack.push_back(variables_.at(name->unique()));
}

void BatchedPass::store(at::ArrayRef<torch::jit::Value*> names, torch::jit::Stack& stack) {
  if (names.size() != stack.size()) throw NotBatchable("a list has another length than forward() expects");
  for (std::size_t i = 0; i < names.size(); ++i) {
    variables_.resize(std::max(variables_.size(), names[i]->unique() + 1));
    variables_[names[i]->unique()] = std::move(stack[i]);
  }
}

void BatchedPass::run_block(torch::jit::Block* block, torch::jit::Stack& stack, BatchedValues& values) {
  store(block->inputs(), stack);
  for (torch::jit::Node* node : block->nodes()) {
    load(node->inputs(), stack);
    run_node(node, stack, values);
    store(node->outputs(), stack);
  }
  load(block->outputs(), stack);
}

void BatchedPass::run_node(torch::jit::Node* node, torch::jit::Stack& stack, BatchedValues& values) {
  const c10::Symbol kind = node->kind();
  if (kind == c10::prim::Constant) {
    // A constant that names an inlined function has no value, and becomes None.
    stack.assign(1, torch::jit::toIValue(node->output()).value_or(c10::IValue()));
    values.mark_read_only(stack[0]);
  } else if (kind == c10::prim::GetAttr) {
    stack[0] = stack[0].toObject()->getAttr(node->s(c10::attr::name));
    values.mark_read_only(stack[0]);
  } else if (kind == c10::prim::If) {
    run_block(node->blocks()[torch::jit::pop(stack).toBool() ? 0 : 1], stack, values);
  } else if (kind == c10::prim::Loop) {
    run_loop(node, stack, values);
  } else if (kind == c10::aten::warn) {
    stack.clear();
  } else if (!try_run_container_node(node, stack) && !try_run_no_grad_node(node, stack)) {
    run_operator(node, stack, values);
  }
}

// Runs a prim::Loop. Its inputs are the maximum iterations, the condition and the carried values. Its block
// takes the iteration and these values, and returns the condition and the values.
void BatchedPass::run_loop(torch::jit::Node* node, torch::jit::Stack& stack, BatchedValues& values) {
  const std::int64_t turns = stack[0].toInt();
  stack.erase(stack.begin());
  for (std::int64_t turn = 0; turn < turns && stack[0].toBool(); ++turn) {
    stack[0] = turn;
    run_block(node->blocks()[0], stack, values);
  }
  stack.erase(stack.begin());
}

void BatchedPass::run_operator(torch::jit::Node* node, torch::jit::Stack& stack, BatchedValues& values) {
  const std::string_view name = node->kind().toQualString();
  auto known = operators_.find(node);
  if (known == operators_.end()) {
    if (node->maybeOperator() == nullptr || node->hasAttributes() || !node->blocks().empty())
      throw NotBatchable(missing_rule_message(std::string(name)));
    const bool draws = node->isNondeterministic() || name.contains("dropout");
    known = operators_.emplace(node, Operator{node->getOperation(), batching_rule(name), draws}).first;
  }
  auto& [operation, rule, draws] = known->second;
  const c10::FunctionSchema& schema = node->schema();
  const BatchedCall call{values, schema, operation, stack};
  const bool varies = std::ranges::any_of(
      stack, [&](const c10::IValue& value) { return values.has_non_constant_tensor(value); });
  for (std::size_t i = 0; i < std::min(stack.size(), schema.arguments().size()); ++i) {
    const auto& alias = schema.arguments()[i].alias_info();
    if (!alias || !alias->isWrite()) continue;
    values.check_writable(stack[i]);
    call.require(i == 0 || !varies);  // a call with batched values may not use out=
  }
  if (varies && !needs_no_batching_rule(name, stack)) {
    if (rule == nullptr) throw NotBatchable(missing_rule_message(std::string(name)));
    return rule(call);
  }
  if (draws) throw NotBatchable("all examples would get the same random numbers from " + std::string(name));
  if (schema.is_vararg()) stack.emplace_back(std::ssize(stack));
  operation(stack);
}

}  // namespace gossamer
