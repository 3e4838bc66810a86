#include "cli/drawing/label_text.h"

#include <utf8proc.h>

#include <algorithm>

#include "core/text/printable.h"

namespace gossamer {
namespace {

struct LabelLetter {
  std::string_view bytes;
  utf8proc_int32_t code;

  std::size_t width() const { return static_cast<std::size_t>(utf8proc_charwidth(code)); }
};

constexpr LabelLetter kUnprintable{"\xEF\xBF\xBD", 0xFFFD};

// Removes and returns the first UTF-8 character of `text`, or its first byte if that is invalid.
LabelLetter take_letter(std::string_view& text) {
  utf8proc_int32_t code = 0;
  const auto length =
      utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text), &code);
  const std::string_view bytes = text.substr(0, length < 0 ? 1 : static_cast<std::size_t>(length));
  text.remove_prefix(bytes.size());
  if (length < 0 || control_length(bytes) > 0 || code == 0xFFFE || code == 0xFFFF) return kUnprintable;
  return {bytes, code};
}

std::vector<LabelLetter> split_into_letters(std::string_view text) {
  std::vector<LabelLetter> letters;
  while (!text.empty()) letters.push_back(take_letter(text));
  return letters;
}

}  // namespace

std::string printable_label(std::string_view text) {
  std::string label;
  while (!text.empty()) label += take_letter(text).bytes;
  return label;
}

std::size_t label_width(std::string_view text) {
  std::size_t width = 0;
  while (!text.empty()) width += take_letter(text).width();
  return width;
}

std::string shortened_label(std::string_view text, std::size_t width) {
  if (label_width(text) <= width) return printable_label(text);
  const std::vector<LabelLetter> letters = split_into_letters(text);
  std::string head, tail;
  std::size_t used = 1;
  for (auto letter = letters.begin(); used + letter->width() <= width / 2; ++letter) {
    head += letter->bytes;
    used += letter->width();
  }
  for (auto letter = letters.rbegin(); used + letter->width() <= width; ++letter) {
    tail.insert(0, letter->bytes);
    used += letter->width();
  }
  return head + "\u2026" + tail;
}

std::string common_stem(const std::vector<std::string>& names) {
  const std::string& first = names.front();
  std::size_t end = first.size();
  for (const std::string& name : names)
    end = std::min(end, static_cast<std::size_t>(std::ranges::mismatch(first, name).in1 - first.begin()));
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  // Cut neither inside a letter nor inside a number.
  const auto goes_on = [&](const std::string& name) {
    return (static_cast<unsigned char>(name[end]) & 0xC0U) == 0x80 ||
           (is_digit(name[end]) && is_digit(name[end - 1]));
  };
  while (end > 0 && std::ranges::any_of(names, goes_on)) --end;
  std::string stem = first.substr(0, end);
  for (const std::string_view ending : {"-seed", "-", "_"}) {
    if (stem.ends_with(ending)) stem.resize(stem.size() - ending.size());
  }
  return stem.empty() ? first : stem;
}

std::string html_escaped(std::string_view text) {
  std::string html;
  while (!text.empty()) {
    if (text.starts_with("\r\n")) text.remove_prefix(1);
    const char c = text.front();
    const LabelLetter letter = take_letter(text);
    if (c == '\n' || c == '\t') {
      html += c;
    } else if (std::string_view("&<>\"'").contains(c)) {
      html += "&#" + std::to_string(static_cast<int>(c)) + ';';
    } else {
      html += letter.bytes;
    }
  }
  return html;
}

}  // namespace gossamer
