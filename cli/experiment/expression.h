#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer::experiment {

// Returns the text of a variable, or throws ConfigError.
using VariableLookup = std::function<std::string(const std::string& name)>;

// Replaces each {name} by that variable's text, and each {expression} by its value. An expression has
// numbers, variables, + - * /, // (rounded down), parentheses, min(a, b) and max(a, b). Throws ConfigError.
std::string expand_braces(std::string_view text, const VariableLookup& lookup);

// Returns the words between a text's braces that could be variables.
std::vector<std::string> names_in_braces(std::string_view text);

}  // namespace gossamer::experiment
