// The format is defined in PyTorch's torch/_export/serde/schema.py.
#include "models/exported/exported_program.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "core/system/input_memory.h"
#include "core/text/json_depth.h"
#include "core/text/printable.h"
#include "models/exported/exported_guards.h"

namespace gossamer::exported {
namespace {

using Json = nlohmann::json;
using Scope = std::map<std::string, Operand>;

constexpr std::int64_t kSchema = 8;
constexpr std::size_t kMostCalls = 20'000, kMostInputs = 4000, kMostAxes = 64;

void expect(bool holds, const char* what) {
  if (!holds) throw Refusal(std::string("is damaged: expected ") + what + "; export the module again");
}

// Parses JSON within limits: the parser has none, and a value takes far more memory than its text.
Json parse_json(std::string_view text) {
  constexpr std::size_t kMostValues = 5'000'000, kBytesPerValue = 200;
  if (is_nested_too_deeply(text)) throw Refusal("has JSON that is nested too deeply");
  const auto values = static_cast<std::size_t>(
      std::ranges::count_if(text, [](char c) { return c == '[' || c == '{' || c == ','; }));
  check_limit(values, kMostValues, "JSON values");
  if (const auto shortage = memory_shortage(values * kBytesPerValue + 3 * text.size()))
    throw Refusal(*shortage);
  Json root = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  expect(!root.is_discarded(), "JSON");
  return root;
}

const std::string& json_string(const Json& value) { return value.get_ref<const std::string&>(); }
const Json::array_t& json_list(const Json& value) { return value.get_ref<const Json::array_t&>(); }

// Returns the only field of an object, which is how the schema stores a union.
const Json::object_t::value_type& sole_union_field(const Json& value) {
  expect(value.is_object() && value.size() == 1, "an object with one field");
  return *value.get_ref<const Json::object_t&>().begin();
}

std::int64_t json_integer(const Json& value) {
  expect(value.is_number_integer(), "an integer");
  return value.get<std::int64_t>();
}

double json_real(const Json& value) {
  if (value == "NaN") return std::nan("");
  return value == "Infinity" ? HUGE_VAL : value == "-Infinity" ? -HUGE_VAL : value.get<double>();
}

std::int64_t json_size(const Json& value) {
  const std::int64_t size = json_integer(value.at("as_int"));
  expect(size >= 0, "a size");
  return size;
}

struct ElementType {
  int in_libtorch;
  std::uint64_t bytes;
};

ElementType parse_element_type(const Json& value) {
  // Bytes per element by the schema's type, from 1: uint8, 4 integers, 3 floats, 3 complex, bool, bfloat16.
  constexpr std::array<std::uint64_t, 13> kBytes{1, 1, 2, 4, 8, 2, 4, 8, 4, 8, 16, 1, 2};
  constexpr int kBFloat16 = 15;
  const std::int64_t number = json_integer(value);
  if (number < 1 || number > std::ssize(kBytes))
    throw Refusal(
        "has tensors of an unsupported type, such as float8 or uint16; convert them before the export");
  return {number == std::ssize(kBytes) ? kBFloat16 : static_cast<int>(number - 1),
          kBytes[static_cast<std::size_t>(number - 1)]};
}

std::int64_t parse_dense_layout(const Json& value) {
  constexpr int kStrided = 7;
  if (value != kStrided) throw Refusal("has sparse tensors; call to_dense() on them before the export");
  return 0;
}

std::int64_t parse_memory_format(const Json& value) {
  // Maps the schema's numbers (1: contiguous, 2 and 3: channels last in 2-D and 3-D, 4: preserve) to ATen's.
  const std::int64_t number = json_integer(value);
  expect(number >= 1 && number <= 4, "a memory format");
  return number == 1 ? 0 : number == 4 ? 1 : number;
}

// Returns a * b + c, and refuses the file if the terms are too large.
std::uint64_t checked_multiply_add(std::uint64_t a, std::int64_t b, std::uint64_t c = 0) {
  constexpr std::uint64_t kLargest = std::uint64_t{1} << 48U;
  expect(!__builtin_mul_overflow(a, b, &a) && a <= kLargest && c <= kLargest, "smaller tensors");
  return a + c;
}

void read_geometry(const Json& meta, Tensor& tensor) {
  parse_dense_layout(meta.at("layout"));
  const ElementType type = parse_element_type(meta.at("dtype"));
  tensor.element_type = type.in_libtorch;
  tensor.offset = json_size(meta.at("storage_offset"));
  tensor.bytes = type.bytes;
  tensor.record_bytes = checked_multiply_add(type.bytes, tensor.offset, type.bytes);
  check_limit(meta.at("sizes").size(), kMostAxes, "axes");
  for (const Json& entry : json_list(meta.at("sizes"))) {
    const std::int64_t size = json_size(entry),
                       stride = json_size(meta.at("strides").at(tensor.sizes.size()));
    tensor.sizes.push_back(size);
    tensor.strides.push_back(stride);
    tensor.bytes = checked_multiply_add(tensor.bytes, size);
    if (size > 0)
      tensor.record_bytes =
          checked_multiply_add(checked_multiply_add(type.bytes, stride), size - 1, tensor.record_bytes);
  }
  if (tensor.bytes == 0) tensor.record_bytes = 0;
}

std::size_t count_leaves(const Json& tree) {
  std::size_t leaves = tree.at("type").is_null() ? 1 : 0;
  for (const Json& child : json_list(tree.at("children_spec"))) leaves += count_leaves(child);
  return leaves;
}

// Returns the keys of a dictionary, or the fields of a dataclass. Empty for a sequence.
Json tree_keys(const Json& tree) {
  const Json& context = tree.at("context");
  if (!context.is_string() || !json_string(context).starts_with('[')) return Json::array();
  const Json keys = parse_json(json_string(context));
  return keys.at(0).is_array() ? keys.at(0) : keys;  // a dataclass has two lists: set and empty fields
}

// Returns the prediction's index among the graph's outputs, which are the leaves of forward()'s result.
std::size_t prediction_output_index(const Json& tree, const Json& named_tuples) {
  const Json::array_t& children = json_list(tree.at("children_spec"));
  if (children.empty()) return 0;
  const bool is_tuple = tree.at("type") == "collections.namedtuple";
  const Json keys =
      is_tuple ? named_tuples.at(json_string(tree.at("context"))).at("field_names") : tree_keys(tree);
  auto key = std::find(keys.begin(), keys.end(), "logits");
  if (key == keys.end() && !is_tuple) key = std::find(keys.begin(), keys.end(), "out");
  auto chosen = static_cast<std::size_t>(key - keys.begin());
  if (chosen >= children.size()) {
    if (!is_tuple && children.size() > 1)
      throw Refusal(
          "returns a dictionary without the key logits or out; export a wrapper that returns the prediction");
    chosen = 0;
  }
  std::size_t before = 0;
  for (std::size_t i = 0; i < chosen; ++i) before += count_leaves(children[i]);
  return before + prediction_output_index(children[chosen], named_tuples);
}

void check_schema(const Json& root) {
  if (const std::int64_t schema = json_integer(root.at("schema_version").at("major")); schema != kSchema)
    throw Refusal("has version " + std::to_string(schema) + " of the schema of torch.export; version " +
                  std::to_string(kSchema) + " is accepted, so export it with PyTorch 2.9 to 2.16");
  // Refuses lowered programs, since decompositions need not keep dropout, detach() and no_grad().
  if (root.at("verifiers") != Json::array({"TRAINING"}))
    throw Refusal(
        "was lowered for inference; save the result of torch.export.export(), without "
        "run_decompositions()");
}

void add_guard(const std::string& guard, Program& program) {
  constexpr std::size_t kMostGuards = 1000, kLongest = 10'000;
  check_limit(guard.size(), kLongest, "characters in a guard");
  if (!is_trivial_guard(guard)) program.guards.push_back(guard);
  check_limit(program.guards.size(), kMostGuards, "guards");
}

// Adds guards for a size's bounds, which the file stores separately, by symbol. Every size is at least 2.
void add_size_bound_guards(const Json& ranges, std::string_view formula, const std::string& size,
                           Program& program) {
  constexpr std::string_view kOpening = "Symbol('";
  if (!formula.starts_with(kOpening)) return;
  formula.remove_prefix(kOpening.size());
  const auto range = ranges.find(std::string(formula.substr(0, formula.find('\''))));
  if (range == ranges.end()) return;
  if (const Json& least = range->at("min_val"); !least.is_null() && json_integer(least) > 2)
    add_guard(size + " >= " + least.dump(), program);
  if (const Json& most = range->at("max_val"); !most.is_null())
    add_guard(size + " <= " + std::to_string(json_integer(most)), program);
}

// Marks the statistics of frozen norms as frozen: they never change, so they are not sent, and allow DP-SGD.
void freeze_statistics(Program& program) {
  std::vector<Tensor*> tensors(program.variables);
  for (Tensor& tensor : program.tensors) tensors[tensor.variable.index] = &tensor;
  const auto with_role = [&](const Operand& operand, Tensor::Role role) {
    const auto* const variable = std::get_if<Variable>(&operand);
    Tensor* const tensor = variable == nullptr ? nullptr : tensors[variable->index];
    return tensor != nullptr && tensor->role == role ? tensor : nullptr;
  };
  const auto is_frozen_norm = [&](const Call& call) {
    constexpr std::size_t kWeight = 1, kTraining = 5;
    if (call.target != "torch.ops.aten.batch_norm.default" || call.arguments.size() <= kTraining ||
        std::ranges::any_of(call.arguments, &Argument::is_list))
      return false;
    const bool* const trains = std::get_if<bool>(call.arguments[kTraining].operands.data());
    return trains != nullptr && !*trains &&
           with_role(call.arguments[kWeight].operands[0], Tensor::Role::frozen) != nullptr;
  };
  std::set<Tensor*> statistics, others;
  for (const Call& call : program.calls) {
    std::set<Tensor*>& buffers = is_frozen_norm(call) ? statistics : others;
    for (const Argument& argument : call.arguments) {
      for (const Operand& operand : argument.operands)
        buffers.insert(with_role(operand, Tensor::Role::buffer));
    }
  }
  for (Tensor* const tensor : statistics) {
    if (tensor != nullptr && !others.contains(tensor)) tensor->role = Tensor::Role::frozen;
  }
}

class ProgramParser {
 public:
  ProgramParser(const Json& weights, const Json& constants) : weights_(weights), constants_(constants) {}

  Program parse(const Json& root) && {
    for (const Json& guard : root.value("guards_code", Json::array()))
      add_guard(json_string(guard), program_);
    const Json& module = root.at("graph_module");
    const Json& graph = module.at("graph");
    const Json::array_t& specs = json_list(module.at("signature").at("input_specs"));
    check_limit(specs.size(), kMostInputs, "tensors");
    for (const Json& spec : specs) {
      const auto& [kind, fields] = sole_union_field(spec);
      if (kind == "user_input") {
        add_input(fields.at("arg"), graph, root.at("range_constraints"));
      } else if (kind != "constant_input") {
        add_tensor(kind, fields);
      }
    }
    add_calls(graph, false);
    for (const Json& spec : json_list(module.at("signature").at("output_specs")))
      expect(spec.contains("user_output"), "only the outputs of forward()");
    const Json tree =
        parse_json(json_string(module.at("module_call_graph").at(0).at("signature").at("out_spec")));
    const Json& output =
        graph.at("outputs").at(prediction_output_index(tree.at(1), module.at("treespec_namedtuple_fields")));
    const Operand prediction = output.contains("as_tensor") ? operand(output) : Operand();
    if (!std::holds_alternative<Variable>(prediction))
      throw Refusal("returns no tensor first; export a wrapper that returns the prediction");
    program_.prediction = std::get<Variable>(prediction);
    freeze_statistics(program_);
    return std::move(program_);
  }

 private:
  Variable define_variable(const Json& name) {
    const Variable variable{program_.variables++};
    scope_[json_string(name)] = variable;
    return variable;
  }

  void add_input(const Json& given, const Json& graph, const Json& ranges) {
    if (!given.contains("as_tensor"))
      throw Refusal("has an input that is no tensor; export a wrapper that takes only tensors");
    const Json& name = given.at("as_tensor").at("name");
    const Json& meta = graph.at("tensor_values").at(json_string(name));
    Input input{
        json_string(name), define_variable(name), parse_element_type(meta.at("dtype")).in_libtorch, {}};
    check_limit(meta.at("sizes").size(), kMostAxes, "axes");
    for (const Json& size : json_list(meta.at("sizes"))) {
      if (size.contains("as_expr"))
        add_size_bound_guards(ranges, json_string(size.at("as_expr").at("expr_str")),
                              "L['" + input.name + "'].size()[" + std::to_string(input.sizes.size()) + ']',
                              program_);
      input.sizes.push_back(size.contains("as_expr") ? Input::kAnySize : json_size(size));
    }
    if (input.sizes.empty() || input.sizes.front() != Input::kAnySize)
      throw Refusal("has a fixed batch size in its input " + printable_name(input.name) +
                    "; write it with gossamer.torch.save(), or export it with at least 2 examples and "
                    "dynamic_shapes=[{0: torch.export.Dim.DYNAMIC}], "
                    "one entry per input");
    program_.inputs.push_back(std::move(input));
  }

  void add_tensor(const std::string& kind, const Json& spec) {
    if (kind != "parameter" && kind != "buffer" && kind != "tensor_constant")
      throw Refusal("needs a " + printable_name(kind) +
                    " beside its tensors; train the module in a Python loop");
    Tensor& tensor = program_.tensors.emplace_back();
    tensor.name = json_string(spec.at(kind + "_name"));
    tensor.variable = define_variable(spec.at("arg").at("name"));
    const bool is_weight = kind == "parameter" || (kind == "buffer" && spec.at("persistent").get<bool>());
    const Json& entry = (is_weight ? weights_ : constants_).at("config").at(tensor.name);
    if (entry.at("use_pickle").get<bool>())
      throw Refusal("has pickled its tensor " + printable_name(tensor.name) +
                    ", and no pickle is run; export plain tensors, not subclasses");
    tensor.record = (is_weight ? "data/weights/" : "data/constants/") + json_string(entry.at("path_name"));
    const Json& meta = entry.at("tensor_meta");
    if (is_weight)
      tensor.role = kind == "buffer"                       ? Tensor::Role::buffer
                    : meta.at("requires_grad").get<bool>() ? Tensor::Role::trained
                                                           : Tensor::Role::frozen;
    read_geometry(meta, tensor);
  }

  Operand operand(const Json& value, bool is_result = false) {
    const auto& [kind, content] = sole_union_field(value);
    return operand(kind, content, is_result);
  }

  Operand operand(std::string_view kind, const Json& value, bool is_result) {
    if (kind == "as_name") {
      if (is_result) return define_variable(value);
      const auto found = scope_.find(json_string(value));
      expect(found != scope_.end(), "each value before its uses");
      return found->second;
    }
    if (kind == "as_tensor") return operand("as_name", value.at("name"), is_result);
    if (kind.starts_with("as_sym_") || kind == "as_optional_tensor") return operand(value, is_result);
    if (kind == "as_none") return {};
    if (kind == "as_bool") return value.get<bool>();
    if (kind == "as_int") return json_integer(value);
    if (kind == "as_float") return json_real(value);
    if (kind == "as_complex") return std::complex(json_real(value.at("real")), json_real(value.at("imag")));
    if (kind == "as_string") return json_string(value);
    if (kind == "as_device") return AnyDevice{};
    if (kind == "as_scalar_type") return std::int64_t{parse_element_type(value).in_libtorch};
    if (kind == "as_layout") return parse_dense_layout(value);
    if (kind == "as_memory_format") return parse_memory_format(value);
    throw Refusal("has an argument of the unsupported kind " + printable_name(kind) +
                  "; train the module in a Python loop");
  }

  Argument argument(const Json& value, bool is_result) {
    using Type = Argument::Type;
    std::string_view kind = sole_union_field(value).first;
    const Json& content = sole_union_field(value).second;
    Argument found;
    found.is_list = kind.ends_with('s');
    if (found.is_list) {
      kind.remove_suffix(1);
      for (const Json& element : json_list(content))
        found.operands.push_back(operand(kind, element, is_result));
    } else {
      found.operands.push_back(operand(kind, content, is_result));
    }
    check_limit(operands_ += found.operands.size() + 1, 20 * kMostCalls, "arguments");
    found.type = kind == "as_tensor"         ? Type::tensor
                 : kind.ends_with("_tensor") ? Type::optional_tensor
                 : kind.ends_with("_int")    ? Type::integer
                 : kind.ends_with("_float")  ? Type::real
                 : kind.ends_with("_bool")   ? Type::flag
                                             : Type::other;
    return found;
  }

  void add_calls(const Json& graph, bool without_gradient) {
    for (const Json& node : json_list(graph.at("nodes"))) {
      const std::string& target = json_string(node.at("target"));
      const auto flag = [&](std::size_t i) {
        return node.at("inputs").at(i).at("arg").at("as_bool").get<bool>();
      };
      if (target == "torch.ops.higher_order.wrap_with_set_grad_enabled") {
        add_block(node, 1, !flag(0));
      } else if (target == "torch.ops.higher_order.wrap_with_autocast") {
        if (flag(2))
          throw Refusal("uses torch.autocast; export it without, since training is in 32-bit floats");
        add_block(node, 4, without_gradient);
      } else if (target.starts_with("torch.ops.higher_order.")) {
        refuse_foreign_operator(target);
      } else {
        add_call(node, without_gradient);
      }
    }
  }

  void add_call(const Json& node, bool without_gradient) {
    constexpr int kKeyword = 2;
    Call& call = program_.calls.emplace_back();
    check_limit(program_.calls.size(), kMostCalls, "operator calls");
    call.target = json_string(node.at("target"));
    call.without_gradient = without_gradient;
    for (const Json& input : json_list(node.at("inputs"))) {
      call.arguments.push_back(argument(input.at("arg"), false));
      if (input.at("kind") == kKeyword) call.arguments.back().keyword = json_string(input.at("name"));
    }
    for (const Json& output : json_list(node.at("outputs"))) call.results.push_back(argument(output, true));
    // The exporter names an assignment copy__default; the module's own calls are copy_, copy__1 and so on.
    call.is_assignment = call.target == "torch.ops.aten.copy_.default" &&
                         argument_name(node.at("outputs").at(0)).starts_with("copy__default");
  }

  static std::string argument_name(const Json& value) {
    const Json& content = sole_union_field(value).second;
    return content.is_object() ? content.value("name", content.value("as_name", "")) : "";
  }

  // Inlines the body of a `with`, which is a graph among the node's inputs, followed by its operands.
  void add_block(const Json& node, std::size_t place, bool without_gradient) {
    const Json& graph = node.at("inputs").at(place).at("arg").at("as_graph").at("graph");
    Scope other;
    for (const Json& input : json_list(graph.at("inputs")))
      other[argument_name(input)] = block_operand(node.at("inputs").at(++place).at("arg"));
    std::swap(scope_, other);
    add_calls(graph, without_gradient);
    for (std::size_t i = 0; i < json_list(node.at("outputs")).size(); ++i) {
      if (const std::string name = argument_name(node.at("outputs").at(i)); !name.empty())
        other[name] = block_operand(graph.at("outputs").at(i));
    }
    std::swap(scope_, other);
  }

  // Returns an operand that is passed to or from a block. Refuses strings, which each use would copy.
  Operand block_operand(const Json& value) {
    Operand found = operand(value);
    expect(!std::holds_alternative<std::string>(found), "tensors and numbers");
    return found;
  }

  const Json &weights_, &constants_;
  Program program_;
  Scope scope_;
  std::size_t operands_ = 0;
};

}  // namespace

Program parse_program(std::string_view graph, std::string_view weights, std::string_view constants) {
  try {
    const Json root = parse_json(graph);
    check_schema(root);
    if (weights.empty()) throw Refusal(kPickledWeights);
    return ProgramParser(parse_json(weights), parse_json(constants)).parse(root);
  } catch (const Json::exception& error) {
    const std::string_view reason = error.what();
    throw Refusal("is damaged: " + printable_name(reason.substr(reason.find(' ') + 1)) +
                  "; export the module again");
  }
}

void refuse_foreign_operator(std::string_view target) {
  throw Refusal("needs the operator " + printable_name(target) +
                "; write that step with plain tensor operators, or train the module in a Python loop");
}

void check_limit(std::size_t count, std::size_t most, const char* things) {
  if (count > most)
    throw Refusal("exceeds the limit of " + std::to_string(most) + ' ' + things +
                  "; train the module in a Python loop");
}

std::string printable_name(std::string_view name) {
  constexpr std::size_t kLongest = 100;
  return printable(name.substr(0, kLongest)) + (name.size() > kLongest ? "..." : "");
}

}  // namespace gossamer::exported
