#pragma once

#include <cstdint>
#include <span>

#include "pipeline/stage_inbox.h"

namespace gossamer {

// A ring all-reduce (reduce-scatter, all-gather) for the weighted mean of a vector over the same stage of all
// pipelines. All get the same bits. It never blocks, so one thread can run many nodes.
class RingMean {
 public:
  // `inbox` and `values` must outlive this object. `weight` must be above 0.
  RingMean(StageInbox& inbox, Round round, std::span<float> values, double weight);

  // Takes the segments that have arrived. Returns whether `values` has the mean. Throws RunError.
  bool advance();
  std::uint64_t sent_bytes() const noexcept { return sent_bytes_; }

 private:
  // Returns the segment that this node sends in a hop, which it has received in the hop before.
  std::span<float> segment_of_hop(std::int64_t hop) const;
  void send_segment(double weight);

  StageInbox& inbox_;
  Round round_;
  std::span<float> values_;
  double weight_;
  std::int64_t hop_ = 0;
  std::uint64_t sent_bytes_ = 0;
};

}  // namespace gossamer
