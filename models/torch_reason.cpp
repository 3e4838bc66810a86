#include "models/torch_reason.h"

#include <string_view>

#include "models/machine_fault.h"

namespace gossamer {
namespace {

std::string first_line(std::string_view text) {
  const std::size_t begin = text.find_first_not_of(" \n");  // libtorch's messages may begin with a blank line
  if (begin == std::string_view::npos) return "no reason given";
  text.remove_prefix(begin);
  return std::string(text.substr(0, text.find('\n')));
}

}  // namespace

std::string torch_reason(const std::exception& error) {
  if (const auto shortage = out_of_memory_line(error)) return *shortage;
  constexpr std::string_view kInterpreter = "failed in the TorchScript interpreter", kKind = "Error: ";
  const std::string_view text = error.what();
  // An interpreter error has its tracebacks first, then the reason: "RuntimeError: ...".
  if (text.contains(kInterpreter)) {
    if (const std::size_t kind = text.rfind(kKind); kind != std::string_view::npos)
      return first_line(text.substr(kind + kKind.size()));
  }
  return first_line(text);
}

}  // namespace gossamer
