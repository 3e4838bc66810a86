#pragma once

#include "core/error.h"

namespace gossamer {

// A file shows too few of its classes, and data.classes is not set. A site then asks its server for them.
class ClassesNeeded : public FileError {
 public:
  using FileError::FileError;
};

}  // namespace gossamer
