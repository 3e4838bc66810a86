#include "client/out_of_memory.h"

#include <charconv>
#include <new>
#include <string_view>
#include <system_error>

#include "core/progress.h"
#include "core/system/input_memory.h"

namespace gossamer {
namespace {

// The free memory would mislead: the run has given its own back by now.
std::string memory_limit_text() {
  const MemoryRoom room = memory_room();
  return "the limit is the " + readable_bytes(static_cast<double>(room.limit)) + " of " +
         std::string(room.source);
}

}  // namespace

// libtorch has no type for this error, only these words.
std::optional<std::string> out_of_memory_line(const std::exception& error) {
  const std::string_view text = error.what();
  if (const auto* const system = dynamic_cast<const std::system_error*>(&error);
      system != nullptr && system->code() == std::errc::resource_unavailable_try_again)
    return "no further thread can be started (ulimit -u, or the memory); " + memory_limit_text();
  if (text.find("CUDA out of memory") != std::string_view::npos)
    return std::string(text.substr(0, text.find('\n')));
  if (dynamic_cast<const std::bad_alloc*>(&error) == nullptr &&
      text.find("DefaultCPUAllocator") == std::string_view::npos)
    return std::nullopt;
  constexpr std::string_view kBeforeSize = "you tried to allocate ";
  std::uint64_t bytes = 0;
  if (const std::size_t at = text.find(kBeforeSize); at != std::string_view::npos)
    std::from_chars(text.data() + at + kBeforeSize.size(), text.data() + text.size(), bytes);
  return "the memory ran out" +
         (bytes > 0 ? " at a request for " + readable_bytes(static_cast<double>(bytes)) : "") + "; " +
         memory_limit_text();
}

}  // namespace gossamer
