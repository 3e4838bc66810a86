#pragma once

#include <string>

#include "client/trainers/training_state.h"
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

// Returns the client's vector, which begins with zeros. Throws ForeignState if it has another length.
inline FloatBuffer& kept_vector(TrainingState& state, Kept name, std::size_t floats, ClientId client) {
  FloatBuffer& values = state.try_emplace(name, floats, 0.0F).first->second;
  if (values.size() != floats) throw ForeignState(client);
  return values;
}

}  // namespace gossamer
