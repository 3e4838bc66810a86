#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

// Makes labels safe for XML, HTML and fonts, since names of folders and series may have any bytes.
namespace gossamer {

// Returns one line of UTF-8. U+FFFD replaces invalid bytes, control characters and those that XML forbids.
std::string printable_label(std::string_view text);

// Returns the text's width, in widths of a Latin letter.
std::size_t label_width(std::string_view text);

// Returns printable_label(), with an ellipsis in its middle if it is wider than `width`.
std::string shortened_label(std::string_view text, std::size_t width);

// Returns the common prefix of runs' names, such as "a" for a-seed10 and a-seed11, or else the first name.
std::string common_stem(const std::vector<std::string>& names);

// Escapes text for an HTML element's content or a quoted attribute. Line ends stay.
std::string html_escaped(std::string_view text);

}  // namespace gossamer
