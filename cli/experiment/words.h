#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer::experiment {

// The parts between any of the separators, without blanks at their ends. Empty parts are left out.
std::vector<std::string> parts_of(std::string_view text, std::string_view separators = ", \t");

// A finite number; "5%" is 0.05.
std::optional<double> number_in(std::string_view text);

// "expected one of a, b (nearest: a)".
std::string expected_one_of(std::string_view word, const std::vector<std::string>& known);

}  // namespace gossamer::experiment
