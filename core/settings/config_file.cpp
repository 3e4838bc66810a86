#include "core/settings/config_file.h"

#include <algorithm>
#include <array>
#include <filesystem>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/derived_values.h"
#include "core/settings/ini.h"
#include "core/settings/not_covered.h"
#include "core/settings/run_kind.h"
#include "core/text/plain_text.h"

namespace gossamer {
namespace {

// Returns whether a run wrote this file. Older runs left no marker, but nobody types this many defaults.
bool is_written_by_run(const std::vector<IniEntry>& entries, const OptionSchema& schema) {
  constexpr int kMostTypedDefaults = 50;
  return std::ranges::count_if(entries, [&](const IniEntry& entry) {
           const OptionSpec* const spec = schema.find(entry.key);
           return spec != nullptr && spec->default_value == entry.value;
         }) > kMostTypedDefaults;
}

// Drops the unused compression defaults that a run without compression stored, so that they do not bind a
// compressor that a flag adds.
void drop_unused_defaults(std::vector<IniEntry>& stored, const OptionSchema& schema) {
  const auto is_method = [](const IniEntry& entry) {
    return entry.key == "compression.up" || entry.key == "compression.down";
  };
  if (std::ranges::any_of(stored,
                          [&](const IniEntry& entry) { return is_method(entry) && entry.value != "none"; }))
    return;
  std::erase_if(stored, [&](const IniEntry& entry) {
    const OptionSpec* const spec = schema.find(entry.key);
    const bool is_fitted = entry.key.starts_with("compression.") ||
                           entry.key == "topology.gossip.consensus_step" ||
                           entry.key == "topology.gossip.trains_from";
    return is_fitted && !is_method(entry) && spec != nullptr && spec->default_value == entry.value;
  });
}

bool is_written_by_plain_init(const std::string& path) {
  if (std::error_code ignored; !std::filesystem::is_regular_file(path, ignored)) return false;
  const std::string text = plain_text(read_text(path));
  return text.find(kInitHeading) != std::string::npos && text.find(kPrivateInitComment) == std::string::npos;
}

// Fills data.derived after a file has been read. `is_plain`: no private run or init has written it.
void list_derived_values(Options& options, bool is_plain) {
  constexpr std::array kLimitOfKey{
      std::pair{"data.classes", "classes"},    std::pair{"data.columns", "categories"},
      std::pair{"data.pictures.channels", ""}, std::pair{"data.pictures.size", ""},
      std::pair{"data.features", ""},          std::pair{"data.split", ""}};
  std::vector<std::string> keys;
  for (const auto& [key, limit] : kLimitOfKey) {
    if (options.changed(key) && (is_plain || is_not_covered(options, limit))) keys.emplace_back(key);
  }
  if (options.changed("data.measured_fill") &&
      options.text("data.fill") == options.text("data.measured_fill"))
    keys.emplace_back("data.fill");
  if (is_plain && options.changed("data.dataset")) keys.emplace_back("server.evaluate");
  if (!keys.empty()) options.set(kDerivedKey, joined(keys, ","));
}

}  // namespace

std::string measured_fill_in(const std::vector<IniEntry>& stored) {
  const auto value_of = [&](std::string_view key, const std::string& fallback) {
    const auto found = std::ranges::find(stored, key, &IniEntry::key);
    return found == stored.end() ? fallback : found->value;
  };
  return value_of("data.measured_fill",
                  value_of("privacy.placement", "") == "example" ? "" : value_of("data.fill", ""));
}

std::vector<std::string> read_config_file(const std::string& path, Options& options) {
  std::vector<IniEntry> entries;
  try {
    entries = read_ini(path);
  } catch (const FileError& e) {
    throw ConfigError(std::string("configuration file: ") + e.what());
  }
  const bool is_stored = is_written_by_run(entries, options.schema());
  if (is_stored) drop_unused_defaults(entries, options.schema());
  std::vector<std::string> warnings;
  for (const IniEntry& entry : entries) {
    const std::string place = path + ":" + std::to_string(entry.line) + ": ";
    // Only warn, and keep the value: file names may be in any encoding.
    if (!is_utf8(entry.value))
      warnings.push_back(place + entry.key +
                         " is in an older code page, whose letters differ from the same ones in UTF-8; save "
                         "the file as UTF-8");
    try {
      is_stored ? options.set(entry.key, entry.value) : options.set_by_user(entry.key, entry.value);
    } catch (const ConfigError& e) {
      throw ConfigError(place + e.what());
    }
  }
  if (const std::string fill = is_stored ? measured_fill_in(entries) : ""; !fill.empty())
    options.set("data.measured_fill", fill);
  if (options.schema().find(kDerivedKey) == nullptr) return warnings;
  const bool is_plain_run = is_stored && !is_private_run(options);
  // These defaults must not bind the privacy that flags add.
  for (const char* key : {"privacy.delta", "server.weighting"}) {
    if (is_plain_run && options.schema().find(key) != nullptr && !options.changed(key))
      options.reset(key, options.raw(key));
  }
  if (is_stored || !options.given(kDerivedKey))
    list_derived_values(options, is_stored ? is_plain_run : is_written_by_plain_init(path));
  return warnings;
}

}  // namespace gossamer
