#pragma once

#include "core/options.h"

namespace gossamer {

// Returns whether clients hold only some layers of the model (split.cut).
inline bool is_split_learning(const Options& options) {
  return options.schema().find("split.cut") != nullptr && !options.text("split.cut").empty();
}

}  // namespace gossamer
