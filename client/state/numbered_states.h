#pragma once

#include <functional>

#include "client/state/client_state.h"
#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/options.h"

// Up to release 0.5.0, a checkpoint numbered a client's vectors. Their order, lengths and first floats told
// them apart.
namespace gossamer {

// The section that only such a checkpoint has.
inline constexpr const char* kVectorCountsSection = "client vectors";

// Calls `take` with each client's state, in today's form. Throws FileError.
void read_numbered_states(const CheckpointReader& reader, const Options& options,
                          const ParameterLayout& layout,
                          const std::function<void(ClientId, ClientState)>& take);

}  // namespace gossamer
