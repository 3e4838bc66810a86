#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "client/trainers/foreign_state.h"
#include "client/trainers/training_state.h"
#include "core/layout.h"

// The stored form of compressed gradients' residuals, for code without libtorch.
namespace gossamer {

// Returns the layout of `count` floats of a tensor: whole rows if they divide evenly, or else a vector.
inline ParameterLayout layout_of_part(const TensorSpec& tensor, std::size_t count) {
  TensorSpec part = tensor;
  part.size = count;
  const std::size_t row = tensor.shape.empty() ? 1 : tensor.size / static_cast<std::size_t>(tensor.shape[0]);
  if (count != tensor.size) {
    part.cut_from = tensor.size;
    if (count % row == 0) {
      part.shape[0] = static_cast<std::int64_t>(count / row);
    } else {
      part.shape = {static_cast<std::int64_t>(count)};
    }
  }
  return ParameterLayout({std::move(part)});
}

// Rounds `floats` up to a multiple of `parameters`, the length of each vector in a peer's checkpoint.
inline std::size_t padded_memory(std::size_t floats, std::size_t parameters) {
  return (floats + parameters - 1) / parameters * parameters;
}

// Fills `memory` from the first vectors of `state`, and removes them. Throws ForeignState.
inline void take_memory(TrainingState& state, std::span<float> memory, std::size_t parameters,
                        ClientId client) {
  for (; !memory.empty(); memory = memory.subspan(parameters)) {
    if (state.empty() || state.front().size() != parameters) throw ForeignState(client);
    std::ranges::copy(state.front(), memory.begin());
    state.erase(state.begin());
  }
}

inline void put_memory(TrainingState& state, std::span<const float> memory, std::size_t parameters) {
  for (; !memory.empty(); memory = memory.first(memory.size() - parameters))
    state.emplace(state.begin(), memory.last(parameters).begin(), memory.last(parameters).end());
}

}  // namespace gossamer
