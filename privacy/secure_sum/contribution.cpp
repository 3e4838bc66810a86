#include "privacy/secure_sum/contribution.h"

#include <algorithm>
#include <string>

namespace gossamer::secure_sum {

std::optional<Fault> Contribution::check(const Shape& asked) const {
  if (fresh_noise && !totals.empty()) return Fault{FaultKind::failed, "totals without noise in a noisy sum"};
  if (values.size() == asked.values && bits == asked.bits && totals.size() == asked.totals)
    return std::nullopt;
  const auto in_words = [](std::size_t value_count, std::uint32_t width, std::size_t total_count) {
    return std::to_string(value_count) + " values of " + std::to_string(width) + " bits and " +
           std::to_string(total_count) + " totals";
  };
  return malformed("a secure aggregation of " + in_words(asked.values, asked.bits, asked.totals) +
                   ": expected " + in_words(values.size(), bits, totals.size()));
}

void Contribution::put_masked(Bytes& out, std::span<const Mask> masks) const {
  put(out, model);
  secure_sum::put_masked(out, values, totals, bits, masks);
}

std::optional<Fault> SpentModels::check(const Digest& model, bool fresh_noise) const {
  const auto end = models_.begin() + std::min<std::uint64_t>(added_, models_.size());
  if (fresh_noise || std::find(models_.begin(), end, model) == end) return std::nullopt;
  return malformed("a second secure aggregation over one model: expected another model, or fresh noise");
}

}  // namespace gossamer::secure_sum
