#include "core/settings/config_file.h"

#include <algorithm>
#include <array>
#include <sstream>

#include "core/checksum.h"
#include "core/error.h"
#include "core/text/printable.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr auto kOriginNames = std::to_array<std::string_view>(
    {"default", "given", "guessed", "required", "fitted", "stored", "server"});
constexpr std::string_view kChecksumsWord = "gossamer-checksums", kBeforeReason = "  # ";

std::string line_of(const IniEntry& entry) { return entry.key + " = " + ini_value(entry.value); }

std::string short_checksum(std::string_view text) {
  std::ostringstream digits;
  digits << std::hex << (checksum_of(text) & 0xFFFFFFU);
  return digits.str();
}

std::string checksum_of_entries(const std::vector<IniEntry>& entries) {
  std::string lines;
  for (const IniEntry& entry : entries) lines += line_of(entry) + '\n';
  return short_checksum(lines);
}

std::string origin_comment(Origin origin, const IniEntry& entry, const std::string& reason = "") {
  constexpr std::size_t kNameWidth = 9;
  return "# " + padded(std::string(kOriginNames[static_cast<std::size_t>(origin)]), kNameWidth) +
         line_of(entry) + (reason.empty() ? "" : std::string(kBeforeReason) + printable(reason)) + '\n';
}

// Reads a line of origin_comment() or checksums_comment(), and skips any other.
void read_comment(const std::string& line, ConfigFile& file) {
  std::istringstream words(line);
  std::string mark, word, rest;
  if (!(words >> mark >> word) || mark != "#") return;
  if (word == kChecksumsWord) {
    while (words >> word) file.checksums.insert(word);
    return;
  }
  const auto* const name = std::ranges::find(kOriginNames, word);
  if (name == kOriginNames.end() || !std::getline(words >> std::ws, rest, '\r')) return;
  const auto origin = static_cast<Origin>(name - kOriginNames.begin());
  try {
    for (const IniEntry& entry : parse_ini(rest, "")) {
      const std::string start = line_of(entry).append(kBeforeReason);
      if (rest.starts_with(start)) {
        file.sources[entry.key] = {origin, rest.substr(start.size())};
      } else {
        file.inputs.push_back({entry.key, entry.value, origin});
      }
    }
  } catch (const ConfigError&) {
    return;  // a person's own comment
  }
}

// Returns a comment for each value that has a reason, and is neither the input's nor the schema's.
std::string choices_comments(const Options& options, bool has_guesses) {
  constexpr std::size_t kMostBytes = 40;
  std::string lines;
  for (const OptionSpec& spec : options.schema().specs()) {
    const auto& [origin, reason] = options.source(spec.key);
    const Options::Input* const input = options.find_input(spec.key);
    std::string value = options.raw(spec.key);
    if (reason.empty() || value == (input != nullptr ? input->value : spec.default_value)) continue;
    if (!options.applies(spec) || (origin == Origin::guessed && !has_guesses)) continue;
    if (value.size() > kMostBytes)
      value = value.substr(0, value.find_last_of(",/", kMostBytes) + 1).substr(0, kMostBytes) + "...";
    lines += origin_comment(origin, {spec.key, value}, reason);
  }
  return lines;
}

}  // namespace

std::optional<std::string> ConfigFile::find(std::string_view key) const {
  const auto found = std::ranges::find(entries, key, &IniEntry::key);
  return found == entries.end() ? std::nullopt : std::optional(found->value);
}

bool ConfigFile::has_checksum_of(const IniEntry& entry) const {
  return checksums.contains(short_checksum(line_of(entry)));
}

bool ConfigFile::is_unedited() const { return checksums.contains(checksum_of_entries(entries)); }

ConfigFile read_config(const std::filesystem::path& path) {
  return parse_config(read_ini_text(path.string()), path.string());
}

ConfigFile parse_config(std::string text, const std::string& name) {
  ConfigFile file;
  file.text = std::move(text);
  file.entries = parse_saved_ini(file.text, name);
  std::istringstream lines(file.text);
  for (std::string line; std::getline(lines, line);) read_comment(line, file);
  return file;
}

std::string checksums_comment(const std::vector<IniEntry>& all, const std::vector<IniEntry>& own) {
  std::string line = "# " + std::string(kChecksumsWord) + ' ' + checksum_of_entries(all);
  for (const IniEntry& entry : own) line += ' ' + short_checksum(line_of(entry));
  return line + '\n';
}

std::string config_text(const Options& options) {
  std::string given, guessed;
  for (const auto& [key, value, origin] : options.inputs())
    (origin == Origin::guessed ? guessed : given) += origin_comment(origin, {key, value});
  const std::string sections = options.to_ini();
  const std::vector<IniEntry> all = parse_ini(sections, "");
  std::vector<IniEntry> own = all;
  std::erase_if(own, [&](const IniEntry& entry) {
    const OptionSpec* const spec = options.schema().find(entry.key);
    return spec != nullptr && entry.value == spec->default_value && options.find_input(entry.key) == nullptr;
  });
  return "# This file repeats its run. With flags, it is the run's first command with those flags.\n"
         "# A value that you edit in a section counts as given. The last lines say why the others were "
         "chosen.\n#\n" +
         given + '\n' + sections + guessed + choices_comments(options, true) + checksums_comment(all, own);
}

std::string short_config_text(const Options& options) {
  IniWriter ini;
  for (const OptionSpec& spec : options.schema().specs()) {
    const Options::Input* const input = options.find_input(spec.key);
    const Origin origin = input != nullptr ? input->origin : options.source(spec.key).origin;
    if (!options.applies(spec)) continue;
    if (origin == Origin::guessed) {
      ini.add(spec.key, options.raw(spec.key),
              options.source(spec.key).origin == origin ? "  # guessed" : "  # see below");
    } else if (input != nullptr) {
      ini.add(spec.key, input->value, origin == Origin::stored ? "  # stored" : "");
    }
  }
  for (const auto& [key, value] : options.app()) ini.add(key, value);
  return "# Given, unless marked:\n" + ini.text("") + "\n# Chosen (-v prints every value):\n" +
         choices_comments(options, false) + '\n';
}

}  // namespace gossamer
