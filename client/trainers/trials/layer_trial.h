#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "models/model.h"

namespace gossamer {

struct LayerTrial {
  std::optional<std::string> obstacle;  // why tracing fails, as a clause; not set if it works
  std::size_t kept_floats = 0;          // an estimate of a traced pass's memory, per example
};

// Tries Model::forward_traced() on Model::examples_to_trace(), and compares outputs, norms and a weighted sum
// of gradients with those of single examples. The model is left in training mode.
LayerTrial try_tracing(Model& model);

}  // namespace gossamer
