#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "core/settings/ini.h"

// The text of a configuration. A run's config.ini has every value in its section. Its comments name the
// inputs and the reasons of the other values, and end with checksums, which show what a person has edited
// since.
namespace gossamer {

struct ConfigFile {
  std::string text;
  std::vector<IniEntry> entries;
  // From the comments. All are empty in a file that a person has written, or a run of an older version.
  std::vector<Options::Input> inputs;
  std::map<std::string, Source, std::less<>> sources;
  std::set<std::string> checksums;

  std::optional<std::string> find(std::string_view key) const;
  bool has_checksums() const { return !checksums.empty(); }
  bool has_checksum_of(const IniEntry& entry) const;
  // Returns whether the checksums say that no value was edited, added or removed.
  bool is_unedited() const;
};

// The one reader of configurations. Throws ConfigError and FileError.
ConfigFile read_config(const std::filesystem::path& path);
ConfigFile parse_config(std::string text, const std::string& name);

// Returns a run's config.ini.
std::string config_text(const Options& options);
// Returns a configuration of only the inputs and guesses. Comments say what else was chosen, and why.
std::string short_config_text(const Options& options);
// Returns the comment by which read_config() knows these values as Gossamer's own.
std::string checksums_comment(const std::vector<IniEntry>& all, const std::vector<IniEntry>& own);

}  // namespace gossamer
