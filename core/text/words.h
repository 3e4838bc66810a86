#pragma once

#include <cctype>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// Returns a heading's words in lower case, so that PassengerId and passenger_id give the same two.
inline std::vector<std::string> words_of(std::string_view heading) {
  std::vector<std::string> words;
  unsigned char before = ' ';
  const auto in_word = [](unsigned char c) { return std::isalnum(c) != 0 || c >= 0x80; };
  for (const unsigned char c : heading) {
    if (in_word(c)) {
      if (!in_word(before) || (std::islower(before) != 0 && std::isupper(c) != 0)) words.emplace_back();
      words.back() += static_cast<char>(std::tolower(c));
    }
    before = c;
  }
  return words;
}

}  // namespace gossamer
