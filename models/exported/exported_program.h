#pragma once

#include <complex>
#include <cstddef>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

// The graph in a file of torch.export.save(), without libtorch. Element types, layouts and memory formats
// have libtorch's numbers.
namespace gossamer::exported {

// Thrown if an exported file is refused. what() is a clause with the file as its subject.
struct Refusal : std::runtime_error {
  using std::runtime_error::runtime_error;
};
inline constexpr const char* kPickledWeights =
    "has pickled weights, as older versions of torch.export write them; export it with PyTorch 2.9 or newer";

// An input, a stored tensor or a result. Each is defined once, before its uses.
struct Variable {
  std::size_t index;
};
struct AnyDevice {};
using Operand = std::variant<std::monostate, bool, std::int64_t, double, std::complex<double>, std::string,
                             AnyDevice, Variable>;

// An argument or a result of an operator.
struct Argument {
  enum class Type { tensor, optional_tensor, integer, real, flag, other };

  std::string keyword;  // empty for a positional one
  Type type = Type::other;
  bool is_list = false;
  std::vector<Operand> operands;  // exactly one, unless is_list
};

struct Call {
  std::string target;  // the operator: "torch.ops.aten.add.Tensor", "_operator.mul"
  std::vector<Argument> arguments, results;
  bool without_gradient = false;
  bool is_assignment = false;  // a copy_() that stands for `self.buffer = ...`
};

struct Input {
  static constexpr std::int64_t kAnySize = -1;

  std::string name;
  Variable variable;
  int element_type;
  std::vector<std::int64_t> sizes;  // the first is kAnySize
};

struct Tensor {
  // A buffer that is not persistent counts as a constant, and the statistics of a frozen norm as frozen.
  enum class Role { trained, frozen, buffer, constant };

  std::string name;    // as in the state_dict
  std::string record;  // the archive member with its data; tied tensors share one
  Variable variable{};
  Role role = Role::constant;
  int element_type = 0;
  std::vector<std::int64_t> sizes, strides;
  std::int64_t offset = 0;
  std::uint64_t bytes = 0;         // size of the tensor's elements
  std::uint64_t record_bytes = 0;  // minimum size of the record
};

struct Program {
  std::vector<Input> inputs;
  std::vector<Tensor> tensors;
  std::vector<Call> calls;
  Variable prediction{};            // the only output, or of several the first, `logits` or `out`
  std::vector<std::string> guards;  // see exported_guards.h
  std::size_t variables = 0;
};

// Parses the JSON of the graph, and of the tables of weights and constants. Throws Refusal.
Program parse_program(std::string_view graph, std::string_view weights, std::string_view constants);

// Throws the Refusal of an operator that is not part of ATen.
[[noreturn]] void refuse_foreign_operator(std::string_view target);
// Throws Refusal if `count` exceeds `most`. `things` names the counted items in the message.
void check_limit(std::size_t count, std::size_t most, const char* things);
// Returns a name from the file in a form that is safe for a message.
std::string printable_name(std::string_view name);

}  // namespace gossamer::exported
