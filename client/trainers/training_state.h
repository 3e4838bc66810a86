#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string_view>

#include "core/buffers.h"

namespace gossamer {

// The vectors that a client or peer may keep from round to round (docs/stored_data.md).
enum class Kept : std::uint8_t {
  model,
  velocity,
  pull,
  last_work,
  control_variate,
  update_sum,
  moments,
  steps,
  personal_layers,
  loop,
  residual,
  replaced_residual,
  gathered_residual,
  part_residuals,
  short_part_residuals,
  public_copy,
  reference,
  line_search,
};

// Their names in checkpoints, in the same order.
inline constexpr auto kKeptNames = std::to_array<std::string_view>(
    {"model", "velocity", "pull", "last work", "control variate", "update sum", "moments", "steps",
     "personal layers", "loop", "residual", "replaced residual", "gathered residual", "part residuals",
     "short part residuals", "public copy", "reference", "line search"});
static_assert(kKeptNames.size() == static_cast<std::size_t>(Kept::line_search) + 1);

// Empty until the client's first round.
using TrainingState = std::map<Kept, FloatBuffer>;

}  // namespace gossamer
