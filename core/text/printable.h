#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace gossamer {

// The length in bytes of the control character at the start of a UTF-8 text, or 0. The marks that reverse the
// direction of writing, and the separators of lines and paragraphs, count as such.
std::size_t control_length(std::string_view text) noexcept;

// A text from a file or a peer, for one line of a terminal: control characters and bytes that are not UTF-8
// become \n, \r, \t or \xNN. A second call changes nothing.
std::string printable(std::string_view text);

}  // namespace gossamer
