#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "core/options.h"

namespace gossamer {

// The value of data.dataset for a file or folder, if its names and first bytes make that clear: csv, npy,
// leaf, pictures or tokens.
std::optional<std::string> dataset_at(const std::filesystem::path& place);

// Throws a ConfigError that names the kinds, if several fit the folder.
void refuse_several_kinds(const std::filesystem::path& place);

// Sets data.dataset by data.path if only the latter is given. Throws ConfigError if the kind is not clear.
void settle_dataset(Options& options);

}  // namespace gossamer
