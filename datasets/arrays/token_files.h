#pragma once

#include <filesystem>

namespace gossamer {

// Returns whether this is a flat file of tokens, or a folder with such files for training.
bool has_token_files(const std::filesystem::path& place);

}  // namespace gossamer
