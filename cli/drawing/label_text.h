#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

// Names of folders and series are any bytes; XML, HTML and fonts take less.
namespace gossamer {

// UTF-8 on one line. U+FFFD stands for each invalid byte, control character and character that XML forbids.
std::string printable_label(std::string_view text);

// In widths of a Latin letter.
std::size_t label_width(std::string_view text);

// Printable, and with an ellipsis in its middle if it is wider than `width`.
std::string shortened_label(std::string_view text, std::size_t width);

// The common beginning of the names of seeds: "a" of a-seed10 and a-seed11. The first name if there is none.
std::string common_stem(const std::vector<std::string>& names);

// For an element's content or a quoted attribute. Line ends stay.
std::string html_text(std::string_view text);

}  // namespace gossamer
