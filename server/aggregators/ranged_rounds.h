#pragma once

#include <vector>

#include "server/aggregators/aggregator.h"

namespace gossamer {

// The updates of a round, or the same range of each, decoded: as many floats each.
using RoundUpdates = std::span<const std::span<const float>>;

// An aggregator that compares a round's updates with each other, and reads them range by range. Those that
// come as ranges stay where they are; the others are decoded into memory that stays from round to round. Each
// counts once; a weight below 1, which a stale one has, shortens it.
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
  // The same range of each update, valid until another one is read.
  RoundUpdates read_range(std::size_t first, std::size_t floats);
  // The distance, not squared, of each update to a point.
  std::vector<double> distances_from(std::span<const float> point);

 private:
  struct Kept {
    FloatBuffer values;   // all, or the last range
    UpdateRanges ranges;  // if it has a function
    double weight = 1;
  };
  // At least one update; writes the whole result.
  virtual void combine_ranges(std::span<float> result) = 0;
  Kept& next(std::size_t floats);

  std::size_t size_ = 0;
  std::size_t count_ = 0;
  std::vector<Kept> kept_;                    // of which the first `count_` are this round's
  std::vector<std::span<const float>> last_;  // the range that was read last
  std::size_t last_first_ = 0;
};

}  // namespace gossamer
