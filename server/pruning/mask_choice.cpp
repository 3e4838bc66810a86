#include "server/pruning/mask_choice.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <vector>

#include "core/settings/pruning_plan.h"

namespace gossamer {

std::unique_ptr<MaskSelector> make_mask_selector(const Options& options, const ParameterLayout& layout) {
  return pruning_plan(options).method == PruningMethod::filters ? make_filter_selector(options, layout)
                                                                : make_magnitude_selector(options, layout);
}

void keep_highest(std::span<const float> scores, std::size_t kept, std::span<std::uint8_t> flags) {
  const auto score_at = [&](std::size_t i) { return std::isnan(scores[i]) ? 0 : scores[i]; };
  std::vector<float> ranked;
  for (std::size_t i = 0; i < flags.size(); ++i) {
    if (flags[i] != 0) ranked.push_back(score_at(i));
  }
  if (ranked.size() <= kept) return;
  const auto first_out = ranked.begin() + static_cast<std::ptrdiff_t>(kept);
  std::ranges::nth_element(ranked, first_out, std::greater<>());
  const float border = *first_out;
  auto equal_ones = std::count(ranked.begin(), first_out, border);
  for (std::size_t i = 0; i < flags.size(); ++i) {
    if (flags[i] == 0 || score_at(i) > border) continue;
    if (score_at(i) < border || equal_ones-- <= 0) flags[i] = 0;
  }
}

}  // namespace gossamer
