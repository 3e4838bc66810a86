#pragma once

#include <string>
#include <string_view>

namespace gossamer {

// Normalises a text file to UTF-8 with newlines and no byte order mark. Detects UTF-16 by its mark, and turns
// invalid code units into U+FFFD. No-break spaces become plain ones, and full-width letters and digits ASCII.
// Letters are composed as by composed_text().
std::string plain_text(std::string bytes);
// Like plain_text(), but copies only if the text changes. Returns a view of `bytes` or of `converted`.
std::string_view plain_view(std::string_view bytes, std::string& converted);

// Composes letters with their accents, and Korean syllables, which macOS writes in parts.
std::string composed_text(std::string_view text);

// Converts only the encoding and the line endings; all characters stay as they were typed.
std::string decoded_text(std::string_view bytes);

// Returns one character in UTF-8; U+FFFD if `code` is none.
std::string utf8_of(char32_t code);

// Returns whether the text is valid UTF-8. Non-ASCII text in a legacy code page is not.
bool is_utf8(std::string_view text) noexcept;

}  // namespace gossamer
