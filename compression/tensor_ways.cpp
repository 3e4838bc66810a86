#include "compression/tensor_ways.h"

#include <algorithm>

#include "core/error.h"
#include "core/settings/strategy_rules.h"

namespace gossamer {

std::vector<std::string> listed_names(const std::string& list) {
  std::vector<std::string> words(1);
  for (const char c : list) {
    if (c == ',') words.emplace_back();
    if (c != ',' && c != ' ') words.back() += c;
  }
  std::erase(words, "");
  return words;
}

bool names_tensor(const std::string& word, const std::string& tensor) {
  return tensor.starts_with(word) && (tensor.size() == word.size() || tensor[word.size()] == '.');
}

TensorWays::TensorWays(const Options& options)
    : least_(static_cast<std::size_t>(options.integer("compression.min_size"))),
      skipped_(listed_names(options.text("compression.skip"))) {}

TensorWay TensorWays::of(const TensorSpec& tensor) const {
  if (tensor.role != TensorRole::parameter) return TensorWay::buffer;
  if (is_extra(tensor)) return TensorWay::buffer;  // counts and control variates must stay exact
  const bool is_skipped =
      std::ranges::any_of(skipped_, [&](const std::string& word) { return names_tensor(word, tensor.name); });
  return is_skipped || tensor.whole_size() < least_ ? TensorWay::dense : TensorWay::compressed;
}

void refuse_not_finite(const std::string& tensor) {
  throw RunError(tensor + ": the update holds NaN or infinity (a lower client.lr may help)");
}

}  // namespace gossamer
