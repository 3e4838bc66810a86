#include "cli/failure.h"

#include <charconv>
#include <cstdio>
#include <new>
#include <optional>
#include <string_view>
#include <system_error>

#include "client/models/torch_reason.h"
#include "core/error.h"
#include "core/input_memory.h"
#include "core/printable.h"
#include "core/progress.h"

namespace gossamer {
namespace {

constexpr int kRunFailed = 3;

// libtorch has no type for this error, only these words.
std::optional<std::string> out_of_memory_line(const std::exception& error) {
  const std::string_view text = error.what();
  if (const auto* const system = dynamic_cast<const std::system_error*>(&error);
      system != nullptr && system->code() == std::errc::resource_unavailable_try_again)
    return "no further thread can be started (ulimit -u, or the memory); " + memory_room().text();
  if (text.find("CUDA out of memory") != std::string_view::npos) return torch_reason(error);
  if (dynamic_cast<const std::bad_alloc*>(&error) == nullptr &&
      text.find("DefaultCPUAllocator") == std::string_view::npos)
    return std::nullopt;
  constexpr std::string_view kBeforeSize = "you tried to allocate ";
  std::uint64_t bytes = 0;
  if (const std::size_t at = text.find(kBeforeSize); at != std::string_view::npos)
    std::from_chars(text.data() + at + kBeforeSize.size(), text.data() + text.size(), bytes);
  return "the memory ran out" +
         (bytes > 0 ? " at a request for " + readable_bytes(static_cast<double>(bytes)) : "") + "; " +
         memory_room().text();
}

std::string memory_remedy(const CommandLine& line) {
  if (line.command == "plot" || line.command == "list" || line.command == "account") return "";
  const bool has_pictures = line.options.text("data.dataset") == "pictures";
  return std::string("; less is needed with a smaller ") + (has_pictures ? "data.pictures.size, " : "") +
         "model, client.batch_size or run.threads";
}

}  // namespace

Failure failure_of(const std::exception& error) {
  if (const auto* const ours = dynamic_cast<const Error*>(&error))
    return {printable(ours->what()), ours->exit_code()};
  return {printable(out_of_memory_line(error).value_or("internal error: " + torch_reason(error))),
          kRunFailed};
}

int report_failure(const std::exception& error) {
  const Failure failure = failure_of(error);
  std::fprintf(stderr, "gossamer: %s\n", failure.line.c_str());
  return failure.exit_code;
}

int run_within_memory(const std::function<int(const CommandLine&)>& command, const CommandLine& line) {
  try {
    return command(line);
  } catch (const Error&) {
    throw;
  } catch (const std::exception& error) {
    if (const auto text = out_of_memory_line(error)) throw RunError(*text + memory_remedy(line));
    throw;
  }
}

}  // namespace gossamer
