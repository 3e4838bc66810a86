#pragma once

#include <cstdint>
#include <functional>

#include "peers/peer_state.h"

namespace gossamer {

// Converts the peers' states after `round` for another batch size or compressor. A replaced compressor's
// residuals go into the model, as if the last exchange had carried them. `examples` are those of each peer
// now. Throws ConfigError and FileError if the states do not fit the settings `before`.
void convert_peer_states(StoredPeers& states, Round round, Options before, const Options& now,
                         const ParameterLayout& layout, bool has_new_compressor,
                         const std::function<std::int64_t(ClientId)>& examples);

}  // namespace gossamer
