#pragma once

#include <vector>

#include "server/aggregators/aggregator.h"

namespace gossamer {

// A round's decoded updates, or the same range of each. All have the same length.
using RoundUpdates = std::span<const std::span<const float>>;

// An aggregator that compares a round's updates with each other, and reads them range by range. Updates given
// as UpdateRanges are not copied; others are decoded into memory that is reused between rounds. Each update
// counts once; a weight below 1, as for a stale update, scales it down.
class RangedRounds : public Aggregator {
 public:
  void begin(std::size_t size) final;
  Result<std::monostate> accumulate(const Compressed& update, double weight,
                                    const Compressor& compressor) final;
  void accumulate(std::span<const float> update, double weight) final;
  void accumulate_ranges(const UpdateRanges& update, double weight) final;
  void finish(std::span<float> pseudo_gradient, std::optional<double> denominator) final;

 protected:
  std::size_t update_count() const noexcept { return count_; }
  // Calls use(begin, ranges) in order, with ranges of `width` floats; once if all updates are in memory.
  void for_each_range(const std::function<void(std::size_t, RoundUpdates)>& use,
                      std::size_t width = kRangeFloats);
  bool are_all_in_memory() const noexcept;
  // Returns the same range of each update, valid until another range is read.
  RoundUpdates read_range(std::size_t first, std::size_t floats);
  // Returns the distance, not squared, of each update to a point.
  std::vector<double> distances_from(std::span<const float> point);

 private:
  struct KeptUpdate {
    FloatBuffer values;   // the whole update, or the range that was read last
    UpdateRanges ranges;  // the update's source, if ranges.read is set
    double weight = 1;
  };
  // Combines the round's updates, of which there is at least one, and writes all of `result`.
  virtual void combine_ranges(std::span<float> result) = 0;
  KeptUpdate& next_update_slot(std::size_t floats);

  std::size_t size_ = 0;
  std::size_t count_ = 0;
  std::vector<KeptUpdate> kept_;              // the first `count_` are this round's updates
  std::vector<std::span<const float>> last_;  // the range that was read last
  std::size_t last_first_ = 0;
};

}  // namespace gossamer
