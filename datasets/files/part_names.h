#pragma once

#include <array>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The names that mark test data among arrays, images and tokens. The first that a data set has is used.
inline constexpr auto kTestNames =
    std::to_array<std::string_view>({"test", "val", "valid", "validation", "testing"});

// Returns whether a file's name has `word` between non-letters, ignoring case: fineweb_val_000.bin has "val",
// and not "valid".
bool has_word(std::string_view name, std::string_view word);

// Returns whether a name marks training or test data, as seg_train and val.bin do.
bool is_part_name(std::string_view name);

// Returns whether a column's heading is a word such as site or hospital, alone or with one like id.
bool is_site_name(std::string_view name);

// Returns the folders in `place` that are neither hidden nor parts of a split, sorted by name.
std::vector<std::filesystem::path> plain_subfolders(const std::filesystem::path& place);

// Returns those of plain_subfolders() that `has_data` accepts, as one per site; empty unless there are two.
std::vector<std::filesystem::path> site_folders(
    const std::filesystem::path& place, const std::function<bool(const std::filesystem::path&)>& has_data);

// Logs one warning that lists the unused files or arrays `names`, if there are any.
void warn_of_unused_data(const std::vector<std::string>& names, const std::string& used);

}  // namespace gossamer
