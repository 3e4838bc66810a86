#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "core/options.h"

namespace gossamer {

// Guesses data.dataset (csv, npy, leaf, pictures or tokens) from the names and first bytes of a file or
// folder. Not set if they are ambiguous.
std::optional<std::string> dataset_at(const std::filesystem::path& place);
// Likewise, but a table that lists pictures is csv if `given` names its features, and data.classes may reveal
// folders of sites.
std::optional<std::string> dataset_at(const std::filesystem::path& place, const Options& given);
// Returns whether the settings say how to use a table's columns as features.
bool names_features(const Options& options);

// Throws FileError, naming the way through Python, if `place` is or has a file of Parquet, HDF5 or the like.
void refuse_foreign_format(const std::filesystem::path& place);

// Returns the subfolder `images` if it has all pictures, in a folder per class, as Food-101 and CUB-200 do.
// Not set if CSV files or arrays lie beside it, which may be the data.
std::optional<std::filesystem::path> class_folders_below(const std::filesystem::path& place);

// Throws ConfigError, naming the candidates, if several values of data.dataset fit the folder.
void refuse_several_kinds(const std::filesystem::path& place);

}  // namespace gossamer
