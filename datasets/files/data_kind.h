#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace gossamer {

// Guesses data.dataset (csv, npy, leaf, pictures or tokens) from the names and first bytes of a file or
// folder. Not set if they are ambiguous.
std::optional<std::string> dataset_at(const std::filesystem::path& place);

// Returns the subfolder `images` if it has all pictures, in a folder per class, as Food-101 and CUB-200 do.
// Not set if CSV files or arrays lie beside it, which may be the data.
std::optional<std::filesystem::path> class_folders_below(const std::filesystem::path& place);

// Throws ConfigError, naming the candidates, if several values of data.dataset fit the folder.
void refuse_several_kinds(const std::filesystem::path& place);

}  // namespace gossamer
