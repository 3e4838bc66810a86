#include "core/settings/config_file.h"

#include "core/error.h"
#include "core/ini.h"
#include "core/plain_text.h"

namespace gossamer {

std::vector<std::string> read_config_file(const std::string& path, Options& options) {
  std::vector<IniEntry> entries;
  try {
    entries = read_ini(path);
  } catch (const FileError& e) {
    throw ConfigError(std::string("configuration file: ") + e.what());
  }
  std::vector<std::string> warnings;
  for (const IniEntry& entry : entries) {
    const std::string place = path + ":" + std::to_string(entry.line) + ": ";
    // The value stays: names of files may be in any encoding.
    if (!is_utf8(entry.value))
      warnings.push_back(place + entry.key +
                         " is in an older code page, whose letters differ from the same ones in UTF-8; save "
                         "the file as UTF-8");
    try {
      options.set(entry.key, entry.value);
    } catch (const ConfigError& e) {
      throw ConfigError(place + e.what());
    }
  }
  return warnings;
}

}  // namespace gossamer
