#pragma once

#include <optional>

#include "core/buffers.h"

namespace gossamer {

// A ByteSource of floats whose Euclidean norm was computed on arrival, which saves reading them again.
class NormedSource : public ByteSource {
 public:
  // Returns the norm; nothing if it was not computed, or if the bytes cannot be read.
  virtual std::optional<double> norm() const = 0;
};

}  // namespace gossamer
