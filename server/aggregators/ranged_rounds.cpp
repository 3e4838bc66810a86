#include "server/aggregators/ranged_rounds.h"

#include <algorithm>
#include <cmath>

#include "privacy/clip.h"
#include "server/aggregators/distances.h"

namespace gossamer {

void RangedRounds::begin(std::size_t size) {
  size_ = size;
  count_ = 0;
  last_.clear();
  for (KeptUpdate& kept : kept_) kept.ranges = {};
}

RangedRounds::KeptUpdate& RangedRounds::next_update_slot(std::size_t floats) {
  if (count_ == kept_.size()) kept_.emplace_back();
  kept_[count_].values.resize(floats);
  return kept_[count_];
}

Result<std::monostate> RangedRounds::accumulate(const Compressed& update, double weight,
                                                const Compressor& compressor) {
  auto decoded = compressor.decompress(update, next_update_slot(size_).values);
  if (decoded) shrink(kept_[count_++].values, weight);
  return decoded;
}

void RangedRounds::accumulate(std::span<const float> update, double weight) {
  std::ranges::copy(update, next_update_slot(size_).values.begin());
  shrink(kept_[count_++].values, weight);
}

void RangedRounds::accumulate_ranges(const UpdateRanges& update, double weight) {
  next_update_slot(0) = {{}, update, weight};
  ++count_;
}

void RangedRounds::finish(std::span<float> pseudo_gradient, std::optional<double>) {
  combine_ranges(pseudo_gradient);
  begin(size_);
}

void RangedRounds::for_each_range(const std::function<void(std::size_t, RoundUpdates)>& use,
                                  std::size_t width) {
  if (are_all_in_memory()) width = size_;
  for (std::size_t first = 0; first < size_; first += width)
    use(first, read_range(first, std::min(width, size_ - first)));
}

bool RangedRounds::are_all_in_memory() const noexcept {
  return std::ranges::none_of(kept_, [](const KeptUpdate& kept) { return kept.ranges.size > 0; });
}

RoundUpdates RangedRounds::read_range(std::size_t first, std::size_t floats) {
  if (last_.size() == count_ && last_first_ == first && last_.front().size() == floats) return last_;
  last_.clear();
  last_first_ = first;
  for (KeptUpdate& kept : std::span(kept_).first(count_)) {
    if (kept.ranges.read) {
      kept.values.resize(floats);
      kept.ranges.read(first, kept.values);
      shrink(kept.values, kept.weight);
    }
    last_.push_back(std::span(kept.values).subspan(kept.ranges.read ? 0 : first, floats));
  }
  return last_;
}

std::vector<double> RangedRounds::distances_from(std::span<const float> point) {
  std::vector<double> distances(count_);
  for_each_range([&](std::size_t first, RoundUpdates ranges) {
    for (std::size_t k = 0; k < count_; ++k)
      distances[k] = squared_distance(ranges[k], point.subspan(first), distances[k]);
  });
  for (double& distance : distances) distance = std::sqrt(distance);
  return distances;
}

}  // namespace gossamer
