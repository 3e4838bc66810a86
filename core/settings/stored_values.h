#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/options.h"
#include "core/settings/config_file.h"

// The values of an earlier run, which a run that resumes or repeats it keeps.
namespace gossamer {

// Returns the config.ini of the run that is continued (continues_stored_run()).
std::optional<ConfigFile> stored_config(const Options& options);
// Returns a setting's value in that run, also if its version lacked the setting.
std::optional<std::string> stored_value(const Options& options, std::string_view key);
// Likewise, but returns nothing for a run that has only a journal.
std::optional<std::string> stored_setting(const Options& options, std::string_view key);

// Gives the settings that the command leaves open the values of the run that is continued: either those of
// data.*, which are needed to read the data, or the others.
enum class StoredPart : bool { data, rest };
void keep_stored_values(Options& options, StoredPart part);
// Gives the settings that an older config.ini lacks the values with which its run trained.
void fill_in_newer_settings(Options& options, const ConfigFile& older);

// Returns the fill values for missing data that were measured from the data: data.measured_fill of a run's
// config.ini. If the file lacks it, returns data.fill, which may have been measured; under DP-SGD, "".
std::string measured_fill_in(const ConfigFile& stored);

}  // namespace gossamer
