#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Returns the sections of a peers' checkpoint that another batch size or compressor changes. A replaced
// compressor's residuals go into the model, as if the last exchange had carried them. `examples` are those of
// each peer now. Throws ConfigError and FileError if the states do not fit the settings `before`.
std::map<std::string, FloatBuffer> convert_peer_states(const CheckpointReader& checkpoint, Options before,
                                                       const Options& now, const ParameterLayout& layout,
                                                       bool has_new_compressor,
                                                       const std::function<std::int64_t(ClientId)>& examples);

}  // namespace gossamer
