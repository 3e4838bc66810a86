#pragma once

#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/options.h"
#include "core/run_folder.h"
#include "core/settings/ini.h"

// A run's identity: the values of the settings that decide its model. Checkpoints store them, so that no
// later default can make a run a stranger to its own folder.
namespace gossamer {

inline constexpr const char* kSettingsSection = "settings";
// The digest with which the run began. It names the journal, and identifies a checkpoint without settings.
inline constexpr const char* kDigestSection = "config";

// Returns the content of kSettingsSection.
std::string identity_text(const Options& options);
bool has_identity_of(const Options& options, const CheckpointReader& checkpoint);
// Returns the checkpoint's settings. Without them, or without a checkpoint, returns those of config.ini, or
// none if that cannot be read.
std::vector<IniEntry> stored_identity(const RunFolder& folder, const CheckpointReader* checkpoint);

struct ChangedKey {
  std::string key, now, before;
};
std::vector<ChangedKey> keys_changed_since(const Options& options, const std::vector<IniEntry>& stored);

// Returns the error that names the `changed` settings. `reason` says why they may not change, if not empty.
std::string refusal_to_resume(const Options& options, const RunFolder& folder,
                              const std::vector<ChangedKey>& changed, const std::string& reason = "");

}  // namespace gossamer
