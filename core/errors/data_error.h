#pragma once

#include "core/error.h"

namespace gossamer {

// The error if an example that is read on demand is damaged or gone. The run's state is still worth saving.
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
