#pragma once

#include <string>
#include <string_view>

#include "client/client_state.h"

// The bytes that a foreign loop keeps for a client. They take the place of an algorithm's vectors, so
// checkpoints and client.state_dir store them alike (docs/stored_data.md).
namespace gossamer {

// Empty before the first set_loop_state(). Throws RunError if the state is a built-in trainer's.
std::string loop_state(const ClientState& state);
void set_loop_state(ClientState& state, std::string_view bytes);

}  // namespace gossamer
