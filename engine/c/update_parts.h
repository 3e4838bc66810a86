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
  // Checks them. Throws CallError, or ConfigError if the run cannot honour them. The arguments outlive it.
  UpdateParts(const Options& options, RunTensors run, const gossamer_result& result);

  bool is_partial() const noexcept { return sent_.has_value(); }
  // The update has its floats, unless there are neither masks nor extras.
  void add_to(Update& update) const;

 private:
  RunTensors run_;
  double weight_;
  std::vector<std::pair<const TensorSpec*, std::span<const std::byte>>> extras_;
  std::optional<Mask> sent_;
};

}  // namespace gossamer
