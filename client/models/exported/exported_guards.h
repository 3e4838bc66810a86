#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// A guard is a condition on the sizes of the inputs, outside of which an exported graph is wrong. The file
// has it as an expression of Python, such as "math.ceil(L['x'].size()[0] / 16) == 1".
namespace gossamer::exported {

struct InputSizes {
  std::int64_t batch = 0;                                      // axis 0 of every input
  std::map<std::string, std::vector<std::int64_t>> by_name{};  // for the other axes
};

// Knows only arithmetic, comparisons and logic. Not set for any other text.
std::optional<bool> guard_holds(std::string_view guard, const InputSizes& sizes);

// Returns whether it only says that two inputs have the same batch size.
bool is_trivial_guard(std::string_view guard);

}  // namespace gossamer::exported
