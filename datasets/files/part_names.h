#pragma once

#include <array>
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

// Logs one warning that lists the unused files or arrays `names`, if there are any.
void warn_of_unused_data(const std::vector<std::string>& names, const std::string& used);

}  // namespace gossamer
