#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer::experiment {

// Splits a text at any of the separators, trims the parts, and drops empty ones.
std::vector<std::string> split_and_trim(std::string_view text, std::string_view separators = ", \t");

// Parses a finite number or a percentage: "5%" is 0.05.
std::optional<double> parse_number_or_percent(std::string_view text);

// Returns a message such as "expected one of a, b (nearest: a)".
std::string expected_one_of(std::string_view word, const std::vector<std::string>& known);

}  // namespace gossamer::experiment
