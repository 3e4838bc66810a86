#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace gossamer {

// Returns the length in bytes of the control character at the start of a UTF-8 text, or 0. Bidirectional
// overrides and line and paragraph separators count as control characters.
std::size_t control_length(std::string_view text) noexcept;

// Escapes untrusted text for one line of a terminal: control characters and bytes that are not UTF-8 become
// \n, \r, \t or \xNN. A second call changes nothing.
std::string printable(std::string_view text);

}  // namespace gossamer
