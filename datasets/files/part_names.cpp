#include "datasets/files/part_names.h"

#include <algorithm>
#include <cctype>

#include "core/logging.h"
#include "core/text/text.h"

namespace gossamer {

bool has_word(std::string_view name, std::string_view word) {
  std::string words = ' ' + in_lower_case(name) + ' ';
  std::ranges::replace_if(
      words, [](unsigned char c) { return std::isalpha(c) == 0; }, ' ');
  return words.contains(' ' + std::string(word) + ' ');
}

void warn_of_unused_data(const std::vector<std::string>& names, const std::string& used) {
  constexpr std::ptrdiff_t kMostNamed = 4;
  if (names.empty()) return;
  const std::ptrdiff_t more = std::max<std::ptrdiff_t>(0, std::ssize(names) - kMostNamed);
  log_warning(joined({names.begin(), names.end() - more}) +
              (more > 0 ? " and " + std::to_string(more) + " more" : "") + ": not used; " + used);
}

}  // namespace gossamer
