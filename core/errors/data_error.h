#pragma once

#include "core/error.h"

namespace gossamer {

// An example that is read on demand is damaged or gone. The run's own state is sound, and worth saving.
class DataError final : public FileError {
 public:
  using FileError::FileError;
};

template <class Read>
auto with_data_errors(const Read& read) {
  try {
    return read();
  } catch (const FileError& error) {
    throw DataError(error.what());
  }
}

}  // namespace gossamer
