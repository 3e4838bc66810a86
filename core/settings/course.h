#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "core/settings/config_file.h"
#include "core/types.h"

// A run's course: the settings that may change when it is resumed, although they decide its model.
namespace gossamer {

enum class CoursePart : std::uint8_t {
  client_rate,
  server_rate,
  schedule,
  batch_size,
  local_steps,
  compressor
};

// Returns nothing for a setting that is not of the course.
std::optional<CoursePart> course_part_of(std::string_view key);

// Returns whether this call has an input or a guess for the setting that the `stored` run has not had.
bool is_given_anew(const Options& options, const ConfigFile& stored, std::string_view key);
// Likewise, for any setting of the part.
bool is_given_anew(const Options& options, const ConfigFile& stored, CoursePart part);
// Returns whether that input chooses another compressor, or another measure of a round's length. The part's
// open settings are then chosen anew.
bool is_replaced(const Options& options, const ConfigFile& stored, CoursePart part);

inline constexpr const char* kOverriddenKey = "run.overridden_lines";
inline constexpr const char* kReplacedCompressorKey = "run.replaced_compressor";
// Returns whether a server's clients may still hold the residual of an earlier compressor.
inline bool has_replaced_compressor(const Options& options) {
  return options.schema().find(kReplacedCompressorKey) != nullptr && options.flag(kReplacedCompressorKey);
}

// A line of a run's changes.jsonl.
struct SettingChange {
  Round after_round = 0;
  std::string setting, before, value;

  bool alters_training() const { return setting != "run.rounds"; }
};

inline constexpr const char* kChangesFile = "changes.jsonl";
// Returns the changes in their order; none without the file. Throws FileError.
std::vector<SettingChange> read_changes(const std::filesystem::path& folder);
// Removes the file if there are none. Throws RunError.
void write_changes(const std::filesystem::path& folder, const std::vector<SettingChange>& changes);

}  // namespace gossamer
