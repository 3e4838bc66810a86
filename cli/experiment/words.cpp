#include "cli/experiment/words.h"

#include <algorithm>
#include <cmath>

#include "core/settings/key_hint.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer::experiment {

std::vector<std::string> split_and_trim(std::string_view text, std::string_view separators) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(separators), text.size());
    if (const std::string_view part = trimmed(text.substr(0, end)); !part.empty()) parts.emplace_back(part);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return parts;
}

std::optional<double> parse_number_or_percent(std::string_view text) {
  text = trimmed(text);
  const bool percent = text.ends_with('%');
  if (percent) text.remove_suffix(1);
  const auto value = parse_number<double>(text);
  if (!value || !std::isfinite(*value)) return std::nullopt;
  return percent ? *value / 100 : *value;
}

std::string expected_one_of(std::string_view word, const std::vector<std::string>& known) {
  if (known.empty()) return "the file has none";
  return "expected one of " + joined(known) + " (nearest: " + nearest_word(word, known) + ")";
}

}  // namespace gossamer::experiment
