#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <vector>

#include "core/layout.h"

namespace gossamer {

// Selects the floats of a layout that have one role and are sent.
class TravellingFloats {
 public:
  TravellingFloats(const ParameterLayout& layout, TensorRole role) {
    for (const TensorSpec& tensor : layout.tensors()) {
      if (tensor.role != role || !tensor.travels() || tensor.size == 0) continue;
      if (runs_.empty() || runs_.back().begin + runs_.back().size != tensor.offset)
        runs_.push_back({tensor.offset, 0});
      runs_.back().size += tensor.size;
      size_ += tensor.size;
    }
  }

  // Selects a single tensor.
  explicit TravellingFloats(const TensorSpec& tensor)
      : runs_{{tensor.offset, tensor.size}}, size_(tensor.size) {}

  std::size_t size() const noexcept { return size_; }

  // Returns the selected floats contiguously: as a view of `whole`, or in `room` if they have gaps.
  std::span<const float> gather(std::span<const float> whole, std::vector<float>& room) const {
    if (runs_.size() == 1) return whole.subspan(runs_.front().begin, size_);
    room.clear();
    for (const FloatRange& run : runs_) {
      const auto values = whole.subspan(run.begin, run.size);
      room.insert(room.end(), values.begin(), values.end());
    }
    return room;
  }

  void scatter(std::span<const float> values, std::span<float> whole) const {
    for (const FloatRange& run : runs_) {
      std::ranges::copy(values.first(run.size), whole.subspan(run.begin).begin());
      values = values.subspan(run.size);
    }
  }

 private:
  struct FloatRange {
    std::size_t begin, size;
  };

  std::vector<FloatRange> runs_;
  std::size_t size_ = 0;
};

}  // namespace gossamer
