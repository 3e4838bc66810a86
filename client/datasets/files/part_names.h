#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// The names of test data among arrays, images and tokens. The first that a data set has is used.
inline constexpr auto kTestNames =
    std::to_array<std::string_view>({"test", "val", "valid", "validation", "testing"});

// Returns whether `word` stands between other marks than letters in a file's name, in any case:
// fineweb_val_000.bin has "val", and not "valid".
bool has_word(std::string_view name, std::string_view word);

// One warning for all of these files or arrays, if there are some.
void warn_of_unused(const std::vector<std::string>& names, const std::string& used);

}  // namespace gossamer
