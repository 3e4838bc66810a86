#pragma once

#include <optional>

#include "core/buffers.h"

namespace gossamer {

// Bytes whose Euclidean norm as floats was taken while they arrived, which saves reading them for it.
class NormedSource : public ByteSource {
 public:
  // Not set if it was not taken, or if the bytes cannot be read.
  virtual std::optional<double> norm() const = 0;
};

}  // namespace gossamer
