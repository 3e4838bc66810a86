#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

struct IniEntry {
  std::string key;  // section.key
  std::string value;
  std::size_t line = 0;  // 1-based
};

// Reads an INI text: [section] lines, key = value lines, empty lines, and comments from # or ; (at a line's
// start, or after a space). A value may stand in double quotes, which keep spaces, # and ;, and in which two
// quotes stand for one. Between two quoted parts \xNN stands for a byte: "two"\x0a"lines". A key before the
// first section is taken as the full name. `name` stands for the file in errors. Throws ConfigError, with
// file and line, on a line that is none of these and on a key that comes twice.
std::vector<IniEntry> parse_ini(std::string_view text, const std::string& name);

// The entries of a file as people save it (plain_text.h). The name of a file that exists keeps its spelling.
// Also throws FileError.
std::vector<IniEntry> read_ini(const std::string& path);
// Its two halves, for a caller that needs the comments too.
std::string read_ini_text(const std::string& path);
std::vector<IniEntry> parse_saved_ini(const std::string& typed, const std::string& path);

// Any `value` as it must stand after "key = ", so that both functions return it unchanged.
std::string ini_value(std::string_view value);

// Collects settings into their sections, which keep the order of their first settings.
class IniWriter {
 public:
  // `rest` follows the value in its line.
  void add(std::string_view key, std::string_view value, std::string_view rest = "");
  std::string text(std::string_view after_section) const;

 private:
  struct Section {
    std::string name, lines;
  };
  std::vector<Section> sections_;
};

}  // namespace gossamer
