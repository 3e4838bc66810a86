#include "core/settings/ini.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <map>
#include <optional>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/pasted_text.h"
#include "core/system/input_memory.h"
#include "core/text/parsing.h"
#include "core/text/plain_text.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

constexpr std::string_view kSpace = " \t\r\f\v";

std::string_view trim(std::string_view text) { return trimmed(text, kSpace); }

bool is_comment(char c) { return c == '#' || c == ';'; }

// Cuts a comment off, but none that begins inside quotes or inside a word (tcp://host/#1).
std::string_view without_comment(std::string_view line) {
  bool quoted = false;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '"') quoted = !quoted;
    const bool at_word_start = i == 0 || kSpace.find(line[i - 1]) != std::string_view::npos;
    if (!quoted && at_word_start && is_comment(line[i])) return line.substr(0, i);
  }
  return line;
}

bool is_name(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '.' || c == '-';
  });
}

bool is_quoted(std::string_view value) {
  return value.size() >= 2 && value.front() == '"' && value.back() == '"';
}

constexpr std::size_t kEscapeLength = 6;

// The byte of "\xNN", with its quotes, at the start of a text.
std::optional<char> escaped_byte(std::string_view text) {
  if (text.size() < kEscapeLength || !text.starts_with("\"\\x") || text[5] != '"') return std::nullopt;
  unsigned byte = 0;
  if (std::from_chars(&text[3], &text[5], byte, 16).ptr != &text[5]) return std::nullopt;
  return static_cast<char>(byte);
}

std::string escape_of(unsigned char byte) {
  constexpr std::string_view kHex = "0123456789abcdef";
  return {'"', '\\', 'x', kHex[byte / 16], kHex[byte % 16], '"'};
}

// The bytes at `at` that a terminal would obey, or that plain_text() may change: an accent as a mark of its
// own, a no-break space, a wide letter.
std::size_t bytes_to_escape(std::string_view value, std::size_t at) {
  const std::string_view rest = value.substr(at);
  if (const std::size_t length = control_length(rest); length > 0) return length;
  if (rest.starts_with('\xCC') || rest.starts_with("\xC2\xA0")) return std::min<std::size_t>(2, rest.size());
  if (!rest.starts_with("\xEF\xBC") && !rest.starts_with("\xEF\xBD")) return 0;
  return plain_text(std::string(rest.substr(0, 3))).size() == 1 ? 3 : 0;
}

std::string unquoted(std::string_view value) {
  if (!is_quoted(value)) return std::string(value);
  value = value.substr(1, value.size() - 2);
  std::string plain;
  for (std::size_t i = 0; i < value.size(); ++i) {
    if (const auto byte = escaped_byte(value.substr(i))) {
      plain += *byte;
      i += kEscapeLength - 1;
      continue;
    }
    plain += value[i];
    if (value.substr(i, 2) == "\"\"") ++i;
  }
  return plain;
}

[[noreturn]] void refuse(const std::string& name, std::size_t line, const std::string& reason) {
  throw ConfigError(name + ":" + std::to_string(line) + ": " + reason);
}

// A value keeps its characters, which a path or a category may have.
std::string with_pasted_name(std::string_view line) {
  const std::size_t equals = std::min(line.find('='), line.size());
  return pasted_text(std::string(line.substr(0, equals))).append(line.substr(equals));
}

// A file that is no configuration may have very long lines.
std::string start_of_line(std::string_view line) {
  constexpr std::size_t kMostShown = 200;
  return printable(line.substr(0, kMostShown)) + (line.size() > kMostShown ? "..." : "");
}

// Whether the last name in the path that plain_text() would change exists as it is typed.
bool is_spelling_of_a_file(const std::string& typed) {
  std::filesystem::path path = typed;
  while (path.has_relative_path() && plain_text(path.filename().string()) == path.filename().string())
    path = path.parent_path();
  std::error_code ignored;
  return path.has_relative_path() && std::filesystem::exists(path, ignored);
}

}  // namespace

std::vector<IniEntry> parse_ini(std::string_view text, const std::string& name) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());

  std::vector<IniEntry> entries;
  std::map<std::string, std::size_t> lines;
  std::string section;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string typed = with_pasted_name(trim(text.substr(0, end)));
    const std::string_view line = trim(without_comment(typed));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.empty()) continue;
    if (line.front() == '[') {
      const std::string_view inside = trim(line.substr(1, line.size() - 2));
      if (line.back() != ']' || !is_name(inside)) {
        refuse(name, number, start_of_line(line) + ": expected a section like [client]");
      }
      section = inside;
      continue;
    }
    const std::size_t equals = line.find('=');
    const std::string_view key = trim(line.substr(0, equals));
    if (equals == std::string_view::npos || !is_name(key)) {
      refuse(name, number, start_of_line(line) + ": expected name = value, or a section like [client]");
    }
    std::string value = unquoted(trim(line.substr(equals + 1)));
    std::string full = section.empty() ? std::string(key) : section + "." + std::string(key);
    if (const auto [first, is_new] = lines.emplace(full, number); !is_new) {
      refuse(name, number,
             full + " = " + value + ": the setting is already in line " + std::to_string(first->second));
    }
    entries.push_back({std::move(full), std::move(value), number});
  }
  return entries;
}

std::vector<IniEntry> read_ini(const std::string& path) { return parse_saved_ini(read_ini_text(path), path); }

std::string read_ini_text(const std::string& path) {
  constexpr std::uint64_t kCopies = 8;  // per value, here and in the options
  return within_memory(path, [&] {
    return decoded_text(read_text(path, std::min<std::uint64_t>(1U << 29U, memory_room().free / kCopies)));
  });
}

std::vector<IniEntry> parse_saved_ini(const std::string& typed, const std::string& path) {
  std::vector<IniEntry> entries = parse_ini(plain_text(typed), path);
  std::string_view rest = typed;
  std::size_t number = 1;
  for (IniEntry& entry : entries) {
    for (; number < entry.line; ++number) rest.remove_prefix(rest.find('\n') + 1);
    const std::string_view line = without_comment(rest.substr(0, rest.find('\n')));
    std::string value = unquoted(trim(line.substr(line.find('=') + 1)));
    if (value == entry.value) continue;
    // ini_value() escapes only accents. Korean and Japanese keep their form, which is part of a run's identity.
    std::error_code ignored;
    const bool keeps_form = line.find('\xCC') == std::string_view::npos &&
                            composed_text(value) == composed_text(entry.value) &&
                            !std::filesystem::exists(entry.value, ignored);
    if (keeps_form || is_spelling_of_a_file(value)) entry.value = std::move(value);
  }
  return entries;
}

std::string ini_value(std::string_view value) {
  // A doubled quote leaves the parser inside the quotes, so nothing within begins a comment.
  std::string quoted = "\"";
  bool has_escapes = false;
  for (std::size_t at = 0, escaped_until = 0; at < value.size(); ++at) {
    escaped_until = std::max(escaped_until, at + bytes_to_escape(value, at));
    if (at < escaped_until) {
      quoted += escape_of(static_cast<unsigned char>(value[at]));
      has_escapes = true;
    } else {
      quoted.append(value[at] == '"' ? 2 : 1, value[at]);
    }
  }
  // As it stands after "key = ": a # or ; at its start follows a space.
  const std::string line = ' ' + std::string(value);
  const bool is_plain = !is_quoted(value) && trim(value) == value && without_comment(line) == line;
  return is_plain && !has_escapes ? std::string(value) : quoted + '"';
}

void IniWriter::add(std::string_view key, std::string_view value, std::string_view rest) {
  const std::string name(key.substr(0, key.find('.')));
  const auto found = std::ranges::find(sections_, name, &Section::name);
  Section& section = found != sections_.end() ? *found : sections_.emplace_back(Section{name, ""});
  section.lines.append(key.substr(name.size() + 1)).append(" = ").append(ini_value(value)).append(rest) += '\n';
}

std::string IniWriter::text(std::string_view after_section) const {
  std::string ini;
  for (const Section& section : sections_) ini.append('[' + section.name + "]\n" + section.lines).append(after_section);
  return ini;
}

}  // namespace gossamer
