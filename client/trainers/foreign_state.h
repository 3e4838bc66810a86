#pragma once

#include <string>

#include "core/error.h"
#include "core/types.h"

namespace gossamer {

// Thrown if a client's stored state belongs to another model, algorithm or optimizer.
class ForeignState final : public FileError {
 public:
  explicit ForeignState(ClientId client)
      : FileError("the state of client " + std::to_string(client) +
                  " does not fit the model: it belongs to another model, algorithm or optimizer") {}
};

}  // namespace gossamer
