#pragma once

#include <string>
#include <string_view>

#include "client/trainers/training_state.h"

// Opaque bytes that a user's own training loop keeps per client, as one vector of its state.
namespace gossamer {

// Begins that vector, before one byte with the padding's length, the loop's bytes, and the padding.
inline constexpr std::string_view kLoopStateMark = "GOSSLOOP";

// Returns the bytes; empty before set_loop_state(). Throws RunError if the state is a built-in trainer's.
std::string loop_state(const TrainingState& state);
void set_loop_state(TrainingState& state, std::string_view bytes);

}  // namespace gossamer
