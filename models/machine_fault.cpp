#include "models/machine_fault.h"

#include <charconv>
#include <new>
#include <string_view>
#include <system_error>

#include "core/progress.h"
#include "core/system/input_memory.h"

namespace gossamer {
namespace {

// Describes the memory limit. The free memory would mislead, since the run has released its own by now.
std::string memory_limit_text() {
  const MemoryRoom room = memory_room();
  return "the limit is the " + readable_bytes(static_cast<double>(room.limit)) + " of " +
         std::string(room.source);
}

// Returns the text from `mark` to the end of its line, since a module's traceback may come before it.
std::optional<std::string> rest_of_line(std::string_view text, std::string_view mark) {
  const std::size_t begin = text.find(mark);
  if (begin == std::string_view::npos) return std::nullopt;
  return std::string(text.substr(begin, text.find('\n', begin) - begin));
}

}  // namespace

// libtorch has no exception type for failed allocations, so its messages are matched.
std::optional<std::string> out_of_memory_line(const std::exception& error) {
  const std::string_view text = error.what();
  if (const auto* const system = dynamic_cast<const std::system_error*>(&error);
      system != nullptr && system->code() == std::errc::resource_unavailable_try_again)
    return "no further thread can be started (ulimit -u, or the memory); " + memory_limit_text();
  if (auto line = rest_of_line(text, "CUDA out of memory")) return line;
  if (dynamic_cast<const std::bad_alloc*>(&error) == nullptr && !text.contains("DefaultCPUAllocator"))
    return std::nullopt;
  constexpr std::string_view kBeforeSize = "you tried to allocate ";
  std::uint64_t bytes = 0;
  if (const std::size_t at = text.find(kBeforeSize); at != std::string_view::npos)
    std::from_chars(text.data() + at + kBeforeSize.size(), text.data() + text.size(), bytes);
  return "the memory ran out" +
         (bytes > 0 ? " at a request for " + readable_bytes(static_cast<double>(bytes)) : "") + "; " +
         memory_limit_text();
}

std::optional<std::string> machine_fault_line(const std::exception& error) {
  if (auto line = out_of_memory_line(error)) return line;
  for (const char* const mark : {"CUDA error", "CUDA driver error", "cuDNN error"}) {
    if (const auto line = rest_of_line(error.what(), mark)) return "the GPU has failed: " + *line;
  }
  return std::nullopt;
}

bool is_device_assert(const std::exception& error) {
  return rest_of_line(error.what(), "device-side assert triggered").has_value();
}

}  // namespace gossamer
