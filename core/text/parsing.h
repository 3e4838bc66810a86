#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>

namespace gossamer {

// Returns the number if it is all of `text` and fits T. An integer may have a `base`.
template <class T, class... Base>
std::optional<T> parse_number(std::string_view text, Base... base) {
  T value{};
  const auto [end, status] = std::from_chars(text.data(), text.data() + text.size(), value, base...);
  if (status != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return value;
}

inline std::string_view trimmed(std::string_view text, std::string_view blanks = " \t\r") {
  while (!text.empty() && std::ranges::contains(blanks, text.front())) text.remove_prefix(1);
  while (!text.empty() && std::ranges::contains(blanks, text.back())) text.remove_suffix(1);
  return text;
}

}  // namespace gossamer
