#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace gossamer {

// Returns whether a spreadsheet would evaluate this text as a formula. A sign alone, and one before a number,
// are harmless.
inline bool looks_like_formula(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
  if (text.size() < 2) return false;
  if (text.front() == '=' || text.front() == '@') return true;
  return (text.front() == '+' || text.front() == '-') &&
         text.find_first_not_of("0123456789.", 1) != std::string_view::npos;
}

// Returns a text as one CSV field, in quotes if it needs them (RFC 4180), and with an apostrophe before it if
// it looks like a formula.
inline std::string csv_field(const std::string& text) {
  std::string field = looks_like_formula(text) ? '\'' + text : text;
  if (field.find_first_of("\",\r\n") == std::string::npos) return field;
  std::string quoted = "\"";
  for (const char c : field) quoted += c == '"' ? std::string("\"\"") : std::string(1, c);
  return quoted + '"';
}

}  // namespace gossamer
