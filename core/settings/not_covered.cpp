#include "core/settings/not_covered.h"

#include <algorithm>

#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr const char* kNotCoveredKey = "privacy.not_covered";

}  // namespace

std::vector<std::string> not_covered(const Options& options) {
  if (options.schema().find(kNotCoveredKey) == nullptr) return {};
  const std::string& list = options.text(kNotCoveredKey);
  return list.empty() ? std::vector<std::string>{} : split(list);
}

bool is_not_covered(const Options& options, std::string_view name) {
  const std::vector<std::string> names = not_covered(options);
  return std::ranges::contains(names, name);
}

void set_not_covered(Options& options, std::string_view name, bool listed) {
  if (options.schema().find(kNotCoveredKey) == nullptr) return;
  std::vector<std::string> names = not_covered(options);
  std::erase(names, name);
  if (listed) names.emplace_back(name);
  std::ranges::sort(names);
  options.set(kNotCoveredKey, joined(names, ","));
}

}  // namespace gossamer
