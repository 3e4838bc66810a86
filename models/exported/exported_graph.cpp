#include "models/exported/exported_graph.h"

#include <torch/csrc/jit/frontend/error_report.h>
#include <torch/csrc/jit/runtime/operator.h>

#include <string>
#include <string_view>
#include <utility>

#include "models/torchscript/newer_operators.h"
#include "models/torchscript/script_graph.h"

namespace gossamer::exported {
namespace {

namespace jit = torch::jit;

// Operators that TorchScript knows by another name, mostly those of sizes. An empty name marks an annotation
// of the exporter, which is dropped.
constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {
    {"aten::sym_size", "aten::size"},
    {"aten::sym_numel", "aten::numel"},
    {"aten::sym_stride", "aten::stride"},
    {"aten::sym_storage_offset", "aten::storage_offset"},
    {"aten::lift_fresh_copy", "aten::clone"},
    {"aten::truediv", "aten::div"},
    {"aten::mod", "aten::remainder"},
    {"aten::and_", "aten::__and__"},
    {"aten::or_", "aten::__or__"},
    {"math.trunc", "aten::Int"},
    {"torch.sym_int", "aten::Int"},
    {"torch.sym_float", "aten::Float"},
    {"torch.sym_not", "aten::__not__"},
    {"torch.sym_max", "prim::max"},
    {"torch.sym_min", "prim::min"},
    {"torch._sym_sqrt", "aten::sqrt"},
    {"aten::_assert_tensor_metadata", ""},
    {"aten::sym_constrain_range", ""},
    {"aten::sym_constrain_range_for_size", ""}};

// Maps "torch.ops.aten.add.Tensor" to "aten::add". The arguments choose the overload, as its name may change.
std::string operator_name(std::string target) {
  for (const std::string_view prefix : {"torch.ops.aten.", "_operator."}) {
    if (target.starts_with(prefix))
      target = "aten::" + target.substr(prefix.size(), target.find('.', prefix.size()) - prefix.size());
  }
  for (const auto& [name, other] : kOtherNames) {
    if (target == name) return std::string(other);
  }
  if (!target.starts_with("aten::")) refuse_foreign_operator(target);
  return target;
}

c10::TypePtr script_type(Argument::Type type) {
  switch (type) {
    case Argument::Type::tensor:
      return c10::TensorType::get();
    case Argument::Type::optional_tensor:
      return c10::OptionalType::ofTensor();
    case Argument::Type::integer:
      return c10::IntType::get();
    case Argument::Type::real:
      return c10::FloatType::get();
    case Argument::Type::flag:
      return c10::BoolType::get();
    default:
      return c10::StringType::get();
  }
}

class GraphEmitter {
 public:
  GraphEmitter(std::vector<jit::Value*> variables, jit::Graph& graph)
      : variables_(std::move(variables)), graph_(graph) {}

  void emit(const Program& program) {
    for (const Input& input : program.inputs) add_input(input);
    for (const Call& call : program.calls) {
      switch_gradients(!call.without_gradient);
      add_call(call);
    }
    switch_gradients(true);
    graph_.registerOutput(emit_value(program.prediction));
  }

 private:
  void emit_check(jit::Value* condition, const std::string& message) {
    jit::Node* const branch = graph_.insertNode(graph_.create(c10::prim::If, {condition}, 0));
    branch->addBlock();
    const jit::WithInsertPoint otherwise(branch->addBlock());
    graph_.insert(c10::prim::RaiseException, {c10::IValue(message), c10::IValue("builtins.ValueError")});
  }

  // Adds an input and a check of its shape: other sizes than the example's could silently give nonsense.
  void add_input(const Input& input) {
    jit::Value* x = graph_.addInput(input.name)->setType(c10::TensorType::get());
    const auto type = static_cast<at::ScalarType>(input.element_type);
    const bool has_floats = at::isFloatingType(type);
    std::string shape;
    for (const std::int64_t size : input.sizes)
      shape += shape.empty() ? "[N" : size == Input::kAnySize ? ", any" : ", " + std::to_string(size);
    const std::string message = "its input " + printable_name(input.name) + " was exported as " + shape +
                                (has_floats ? "] floats" : "] integers") +
                                "; export it with an example like that batch";
    const auto require_equal = [&](jit::Value* found, const c10::IValue& wanted) {
      emit_check(graph_.insert(c10::aten::eq, {found, wanted}), message);
    };
    require_equal(graph_.insert(c10::aten::is_floating_point, {x}), has_floats);
    require_equal(graph_.insert(c10::aten::dim, {x}), std::ssize(input.sizes));
    for (std::int64_t axis = 0; const std::int64_t size : input.sizes) {
      if (size != Input::kAnySize) require_equal(graph_.insert(c10::aten::size, {x, axis}), size);
      ++axis;
    }
    if (type != at::kFloat) x = graph_.insert(c10::aten::to, {x, c10::IValue(type)});
    variables_.at(input.variable.index) = x;
  }

  void switch_gradients(bool on) {
    if (on == (outer_mode_ == nullptr)) return;
    jit::Value* const mode = on ? outer_mode_ : graph_.insertConstant(false);
    outer_mode_ = on ? nullptr : graph_.insert(c10::Symbol::aten("is_grad_enabled"), {});
    graph_.insertNode(graph_.create(c10::Symbol::aten("set_grad_enabled"), {mode}, 0));
  }

  jit::Value* emit_value(Variable variable) const {
    TORCH_CHECK(variables_.at(variable.index) != nullptr, "an operator without a result is used");
    return variables_[variable.index];
  }
  jit::Value* emit_value(std::monostate) const { return graph_.insertConstant(c10::IValue()); }
  jit::Value* emit_value(AnyDevice) const { return graph_.insertConstant(at::Device(at::kCPU)); }
  jit::Value* emit_value(std::complex<double> z) const {
    return graph_.insertConstant(c10::complex<double>(z));
  }
  template <class Constant>
  jit::Value* emit_value(const Constant& constant) const {
    return graph_.insertConstant(constant);
  }

  jit::Value* emit_value(const Argument& argument) const {
    std::vector<jit::Value*> values;
    values.reserve(argument.operands.size());
    for (const Operand& operand : argument.operands)
      values.push_back(std::visit([&](const auto& content) { return this->emit_value(content); }, operand));
    if (!argument.is_list) return values.at(0);
    return graph_.insertNode(graph_.createList(script_type(argument.type), values))->output();
  }

  void bind_result(const Argument& result, jit::Value* value) {
    // Casts to the declared type: item() gives any number, and a power of integers a float.
    if (!result.is_list && *value->type() != *script_type(result.type)) {
      if (result.type == Argument::Type::integer) value = graph_.insert(c10::aten::Int, {value});
      if (result.type == Argument::Type::real) value = graph_.insert(c10::aten::Float, {value});
      if (result.type == Argument::Type::flag) value = graph_.insert(c10::aten::ne, {value, 0});
    }
    std::vector<jit::Value*> parts{value};
    if (result.is_list)
      parts = graph_.insertNode(graph_.createListUnpack(value, result.operands.size()))->outputs().vec();
    for (std::size_t i = 0; i < parts.size(); ++i) {
      if (const auto* const variable = std::get_if<Variable>(&result.operands[i]))
        variables_.at(variable->index) = parts[i];
    }
  }

  // Inserts the call into the graph, and returns its node.
  jit::Node* insert_operator(const std::string& name, const Call& call) {
    std::vector<jit::NamedValue> positional, keywords;
    for (const Argument& argument : call.arguments) {
      if (argument.keyword.empty()) {
        positional.emplace_back(emit_value(argument));
      } else {
        keywords.emplace_back(argument.keyword, emit_value(argument));
      }
    }
    const c10::Symbol symbol = c10::Symbol::fromQualString(name);
    try {
      jit::Node* const node = graph_.insert(symbol, positional, keywords)->node();
      return node->kind() == c10::prim::TupleConstruct ? node->prev() : node;
    } catch (const jit::ErrorReport&) {
      const bool is_known = !jit::getAllOperatorsFor(symbol).empty();
      throw Refusal(lacks_operator_clause(printable_name(name) + (is_known ? " in a newer form" : "")));
    }
  }

  void add_call(const Call& call) {
    const std::string name = operator_name(call.target);
    if (name.empty()) return;
    if (name == "aten::_assert_scalar")
      return emit_check(emit_value(call.arguments.at(0)),
                        std::get<std::string>(call.arguments.at(1).operands.at(0)));
    jit::Node* const node = insert_operator(name, call);
    if (find_input_index(node, {"filename"}))
      throw Refusal("opens a file with " + name + "; export a module that only computes");
    if (call.is_assignment) assign_buffer(node);
    for (std::size_t i = 0; i < std::min(call.results.size(), node->outputs().size()); ++i)
      bind_result(call.results[i], node->output(i));
  }

  // Turns a copy_() into a buffer into an assignment, or it would overwrite a value that backward needs.
  void assign_buffer(jit::Node* copy) {
    jit::Node* const buffer = copy->input(0)->node();
    if (buffer->kind() != c10::prim::GetAttr) return;
    graph_.insertNode(graph_.createSetAttr(buffer->input(), buffer->s(c10::attr::name), copy->output()));
    const jit::WithInsertPoint before(copy);
    copy->replaceInput(0, graph_.insert(c10::aten::clone, {buffer->output()}));
  }

  std::vector<jit::Value*> variables_;
  jit::Graph& graph_;
  jit::Value* outer_mode_ = nullptr;  // inside no_grad(): whether gradients were on before
};

}  // namespace

void emit_program(const Program& program, std::vector<torch::jit::Value*> variables,
                  torch::jit::Graph& graph) {
  supply_newer_operators();
  GraphEmitter(std::move(variables), graph).emit(program);
}

}  // namespace gossamer::exported
