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
  std::int64_t batch = 0;                                      // size of axis 0 of every input
  std::map<std::string, std::vector<std::int64_t>> by_name{};  // each input's shape, for the other axes
};

// Evaluates a guard. Supports only arithmetic, comparisons and logic; not set for any other expression.
std::optional<bool> guard_holds(std::string_view guard, const InputSizes& sizes);

// Returns whether the guard only says that two inputs have the same batch size.
bool is_trivial_guard(std::string_view guard);

}  // namespace gossamer::exported
