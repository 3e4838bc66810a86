#pragma once

#include <cstdint>
#include <string>

#include "client/trainers/training_state.h"
#include "core/buffers.h"
#include "core/errors/failure.h"

namespace gossamer {

// What one client keeps from round to round. Travels in checkpoints, never over the network.
struct ClientState {
  TrainingState training;
  FloatBuffer compression;  // what its compressors left out; empty until its first round
  // Why it could not train on after an answer (sync.pull = on_request): said at the next one. In no
  // checkpoint.
  std::string failure{};
  FailureCode failure_code{};

  FloatBuffer& vector(Kept name) { return name == Kept::residual ? compression : training[name]; }
  // Calls visit(name, values) for each vector.
  void for_each_vector(const auto& visit) const {
    for (const auto& [name, values] : training) visit(name, values);
    if (!compression.empty()) visit(Kept::residual, compression);
  }

  bool operator==(const ClientState&) const = default;
};

// Of its floats.
inline std::uint64_t bytes_of(const ClientState& state) noexcept {
  std::uint64_t floats = 0;
  state.for_each_vector([&](Kept, const FloatBuffer& values) { floats += values.size(); });
  return floats * sizeof(float);
}

}  // namespace gossamer
