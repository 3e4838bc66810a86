#include "datasets/preparation/merged_classes.h"

#include <algorithm>

#include "core/error.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/table_text.h"

namespace gossamer {
namespace {

std::string without_blanks_around(std::string_view text) {
  const std::size_t begin = std::min(text.find_first_not_of(' '), text.size());
  return std::string(text.substr(begin, text.find_last_not_of(' ') + 1 - begin));
}

// Splits labels at pluses. A plus at either end of a label belongs to it: A++B+ is A+ and B+.
std::vector<std::string> labels_between_pluses(const std::string& text) {
  std::vector<std::string> labels(1);
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::size_t next = text.find_first_not_of(' ', i + 1);
    if (text[i] == '+' && !labels.back().empty() && next != std::string::npos && text[next] != '+') {
      labels.emplace_back();
    } else if (text[i] != ' ' || !labels.back().empty()) {
      labels.back() += text[i];
    }
  }
  for (std::string& label : labels) label = without_blanks_around(label);
  return labels;
}

}  // namespace

MergedClasses::MergedClasses(const std::string& text) {
  if (text.empty()) return;
  const auto refuse = [&](const std::string& why) {
    throw ConfigError("data.merge_classes = " + text + ": " + why +
                      "; expected NAME=LABEL+LABEL for each class, as in healthy=0,disease=1+2");
  };
  const TableText numbers("");
  for (const std::string& entry : split(text)) {
    const std::size_t equals = entry.find('=');
    const std::string name = without_blanks_around(std::string_view(entry).substr(0, equals));
    if (name.empty()) refuse("a class without a name");
    if (std::ranges::contains(names_, name)) refuse("class " + name + " comes twice");
    const std::vector<std::string> labels =
        equals == std::string::npos ? std::vector{name} : labels_between_pluses(entry.substr(equals + 1));
    for (const std::string& label : labels) {
      if (label.empty()) refuse("class " + name + " has no label");
      const auto number = static_cast<std::int32_t>(names_.size());
      if (!classes_.emplace(plain_category(composed_text(label), numbers.number(label)), number).second)
        refuse("label " + label + " comes twice");
    }
    names_.push_back(name);
  }
  if (names_.size() < 2) refuse("one class");
}

std::optional<std::int32_t> MergedClasses::class_of(std::string_view label,
                                                    std::optional<double> value) const {
  const auto found = classes_.find(plain_category(label, value));
  return found == classes_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace gossamer
