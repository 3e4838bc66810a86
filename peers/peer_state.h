#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "core/buffers.h"
#include "core/layout.h"
#include "core/options.h"
#include "core/types.h"

// A peer's state, on the wire and in checkpoints, is one vector: its model, its exchange's
// state (a residual, a public copy or a line search), and last its optimizer's moments and number of steps.
namespace gossamer {

// Returns the name of a peer's state in a checkpoint.
inline std::string peer_section(ClientId peer) { return "peer " + std::to_string(peer); }

// Returns the number of the optimizer's floats; 0 if the optimizer is not kept.
std::size_t optimizer_floats(const Options& options, const ParameterLayout& layout);
// Returns the length of the longest valid state.
std::size_t most_peer_floats(const Options& options, const ParameterLayout& layout);

// Returns whether a peer's state has more than its model: momentum, residuals, or in gossip of differences
// its neighbours' copy of its model.
bool peers_show_more(const Options& options);

// Merges the `states` of a checkpoint with another number of peers into the state with which each of
// data.clients peers resumes. Throws FileError if they do not fit.
FloatBuffer state_for_new_peer_count(const Options& options, const ParameterLayout& layout,
                                     const std::vector<std::span<const float>>& states);

}  // namespace gossamer
