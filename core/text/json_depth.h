#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace gossamer {

// Returns whether JSON text is nested too deeply to parse safely: the JSON library copies and prints values
// recursively, and would overflow the stack.
inline bool is_nested_too_deeply(std::string_view json) noexcept {
  constexpr int kDeepest = 64;
  int depth = 0;
  bool in_text = false;
  for (std::size_t i = 0; i < json.size(); ++i) {
    const char letter = json[i];
    if (letter == '\\') ++i;
    if (letter == '"') in_text = !in_text;
    if (in_text) continue;
    if (letter == ']' || letter == '}') depth = std::max(0, depth - 1);
    if ((letter == '[' || letter == '{') && ++depth > kDeepest) return true;
  }
  return false;
}

}  // namespace gossamer
