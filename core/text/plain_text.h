#pragma once

#include <string>
#include <string_view>

namespace gossamer {

// The text of a file as people save it, in UTF-8 without a byte order mark, its lines
// ending with a newline. UTF-16 is known by its mark; what
// stands for no character becomes U+FFFD. All blanks are plain ones, and letters and digits narrow ones.
// Letters have their accents in them, as everywhere but in files from macOS.
std::string plain_text(std::string bytes);
// The same without a copy of what is UTF-8 already: a view of `bytes`, or else of `converted`.
std::string_view plain_view(std::string_view bytes, std::string& converted);

// Only the encoding and the ends of lines are changed: all letters stay as they were typed.
std::string decoded_text(std::string_view bytes);

// False for a text in an older code page, in which letters beyond those of English are other bytes.
bool is_utf8(std::string_view text) noexcept;

}  // namespace gossamer
