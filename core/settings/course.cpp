#include "core/settings/course.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>

#include "core/error.h"
#include "core/files.h"

namespace gossamer {

std::optional<CoursePart> course_part_of(std::string_view key) {
  if (key == "client.lr") return CoursePart::client_rate;
  if (key == "server.lr") return CoursePart::server_rate;
  if (key.starts_with("client.lr_schedule") || key == "client.warmup_rounds") return CoursePart::schedule;
  if (key == "client.batch_size") return CoursePart::batch_size;
  if (key == "client.local_steps" || key == "client.local_epochs") return CoursePart::local_steps;
  if (key.starts_with("compression.") || key == "topology.gossip.consensus_step" ||
      key == "topology.gossip.trains_from")
    return CoursePart::compressor;
  return std::nullopt;
}

bool is_given_anew(const Options& options, const ConfigFile& stored, std::string_view key) {
  const std::string name(key.substr(key.find('.')));
  return std::ranges::any_of(options.inputs(), [&](const Options::Input& input) {
    const bool is_guess =
        key.starts_with("client.") && Options::is_guess_key(input.key) && input.key.ends_with(name);
    if (input.key != key && !is_guess) return false;
    const auto earlier = std::ranges::find(stored.inputs, input.key, &Options::Input::key);
    if (earlier != stored.inputs.end()) return earlier->value != input.value;
    if (is_guess)  // an older version has stored none
      return std::ranges::any_of(stored.inputs, Options::is_guess_key, &Options::Input::key);
    const bool had_no_effect = key == "client.local_epochs" && stored.find("client.local_steps") != "0";
    return stored.find(key) != input.value ||
           (stored.has_checksums() && (had_no_effect || !stored.is_unedited()));
  });
}

bool is_given_anew(const Options& options, const ConfigFile& stored, CoursePart part) {
  return std::ranges::any_of(options.schema().specs(), [&](const OptionSpec& spec) {
    return course_part_of(spec.key) == part && is_given_anew(options, stored, spec.key);
  });
}

bool is_replaced(const Options& options, const ConfigFile& stored, CoursePart part) {
  if (part == CoursePart::local_steps) return is_given_anew(options, stored, part);
  return part == CoursePart::compressor && (is_given_anew(options, stored, "compression.up") ||
                                            is_given_anew(options, stored, "compression.down"));
}

std::vector<SettingChange> read_changes(const std::filesystem::path& folder) {
  const std::filesystem::path file = folder / kChangesFile;
  std::vector<SettingChange> changes;
  if (std::error_code ignored; !std::filesystem::exists(file, ignored)) return changes;
  std::istringstream lines(read_text(file));
  try {
    while (!(lines >> std::ws).eof()) {
      nlohmann::json line;
      lines >> line;
      changes.push_back({line.at("after_round"), line.at("setting"), line.at("before"), line.at("value")});
    }
  } catch (const nlohmann::json::exception&) {
    throw FileError(file.string() + ": line " + std::to_string(changes.size() + 1) +
                    " is no change of a setting; delete that line");
  }
  return changes;
}

void write_changes(const std::filesystem::path& folder, const std::vector<SettingChange>& changes) {
  std::string lines;
  for (const auto& [after_round, setting, before, value] : changes) {
    const nlohmann::ordered_json line{
        {"after_round", after_round}, {"setting", setting}, {"before", before}, {"value", value}};
    lines += line.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + '\n';
  }
  std::error_code ignored;
  if (lines.empty()) {
    std::filesystem::remove(folder / kChangesFile, ignored);
  } else {
    write_atomically(folder / kChangesFile, lines);
  }
}

}  // namespace gossamer
