#include "cli/failure.h"

#include <cstdio>

#include "core/error.h"
#include "core/text/printable.h"
#include "gpu/libtorch/device.h"
#include "models/machine_fault.h"
#include "models/torch_reason.h"

namespace gossamer {
namespace {

constexpr int kRunFailed = 3;

std::string memory_remedy(const CommandLine& line) {
  if (line.command == "plot" || line.command == "list" || line.command == "account") return "";
  const bool has_pictures = line.options.text("data.dataset") == "pictures";
  return std::string("; less is needed with a smaller ") + (has_pictures ? "data.pictures.size, " : "") +
         "model, client.batch_size or run.threads";
}

}  // namespace

FailedExit failed_exit_of(const std::exception& error) {
  if (const auto* const ours = dynamic_cast<const Error*>(&error))
    return {printable(ours->what()), ours->exit_code()};
  return {printable(machine_fault_line(error).value_or("internal error: " + torch_reason(error))),
          kRunFailed};
}

int report_failure(const std::exception& error) {
  const FailedExit failure = failed_exit_of(error);
  std::fprintf(stderr, "gossamer: %s\n", failure.line.c_str());
  return failure.exit_code;
}

int run_within_memory(const std::function<int(const CommandLine&)>& command, const CommandLine& line) {
  try {
    const int code = command(line);
    if (code == 0) check_used_gpu();
    return code;
  } catch (const Error&) {
    throw;
  } catch (const std::exception& error) {
    if (const auto text = out_of_memory_line(error)) throw RunError(*text + memory_remedy(line));
    throw;
  }
}

}  // namespace gossamer
