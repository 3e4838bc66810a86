#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "core/tensors/mask.h"
#include "engine/c/role.h"

namespace gossamer {

// The weight, masks and extras of a gossamer_result.
class UpdateParts {
 public:
  // Validates the result's weight, masks and extras. Throws CallError if they are invalid, and ConfigError if
  // the run's settings do not support them. The arguments must outlive this object.
  UpdateParts(const Options& options, RunTensors run, const gossamer_result& result);

  bool is_partial() const noexcept { return sent_.has_value(); }
  // Writes the weight, masks and extras into `update`. If there are masks or extras, its values must already
  // be allocated.
  void add_to(Update& update) const;

 private:
  RunTensors run_;
  double weight_;
  std::vector<std::pair<const TensorSpec*, std::span<const std::byte>>> extras_;
  std::optional<Mask> sent_;
};

}  // namespace gossamer
