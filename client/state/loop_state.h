#pragma once

#include <string>
#include <string_view>

#include "client/state/client_state.h"

// Opaque bytes that a user's own training loop keeps per client. They replace an algorithm's vectors in the
// ClientState, so checkpoints and client.state_dir store them alike (docs/stored_data.md).
namespace gossamer {

// Returns the bytes; empty before set_loop_state(). Throws RunError if the state is a built-in trainer's.
std::string loop_state(const ClientState& state);
void set_loop_state(ClientState& state, std::string_view bytes);

}  // namespace gossamer
