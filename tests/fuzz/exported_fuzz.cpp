// A file of torch.export is refused, or its variables exist and its tensors lie inside their records. Changed
// records fail their checksums, so an input may also be the three JSON texts, a line each, or a guard.
#include <array>
#include <sstream>
#include <string>

#include "core/error.h"
#include "models/exported/exported_archive.h"
#include "models/exported/exported_guards.h"
#include "tests/fuzz/require.h"

namespace {

namespace exported = gossamer::exported;
using gossamer::require;

void check_guard(const std::string& guard) {
  const auto holds = [&](std::int64_t batch) {
    return exported::guard_holds(guard, {batch, {{"x", {2, 3}}}});
  };
  require(holds(0).has_value() == holds(5).has_value());
  require(!exported::is_trivial_guard(guard) || holds(5).value_or(false));
}

void check_program(const exported::Program& program) {
  require(program.prediction.index < program.variables);
  for (const std::string& guard : program.guards) check_guard(guard);
  for (const exported::Call& call : program.calls) {
    for (const exported::Argument& argument : call.arguments) {
      require(argument.is_list || argument.operands.size() == 1);
      for (const exported::Operand& operand : argument.operands) {
        const auto* const variable = std::get_if<exported::Variable>(&operand);
        require(variable == nullptr || variable->index < program.variables);
      }
    }
  }
  for (const exported::Tensor& tensor : program.tensors) {
    if (tensor.bytes == 0) continue;
    std::int64_t last = tensor.offset, elements = 1;
    for (std::size_t axis = 0; axis < tensor.sizes.size(); ++axis) {
      last += (tensor.sizes[axis] - 1) * tensor.strides.at(axis);
      elements *= tensor.sizes[axis];
    }
    const std::uint64_t width = tensor.bytes / static_cast<std::uint64_t>(elements);
    require(static_cast<std::uint64_t>(last + 1) * width == tensor.record_bytes);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::istringstream in(std::string(reinterpret_cast<const char*>(data), size));
  if (in.peek() == 'P') {
    try {
      const exported::Archive archive("input", in);
      for (const exported::Tensor& tensor : archive.program().tensors)
        require(archive.read_tensor_record(tensor).size() >= tensor.record_bytes);
    } catch (const gossamer::FileError&) {  // refused, as most inputs should be
    }
    return 0;
  }
  std::array<std::string, 3> texts;
  for (std::string& text : texts) std::getline(in, text);
  check_guard(texts[0]);
  try {
    check_program(exported::parse_program(texts[0], texts[1], texts[2]));
  } catch (const exported::Refusal&) {  // likewise
  }
  return 0;
}
