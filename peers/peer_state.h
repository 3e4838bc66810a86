#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "client/trainers/training_state.h"
#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/options.h"
#include "core/result.h"

// On the wire, a peer's state is floats: its model, and for each other vector its number in Kept, its length
// in two digits of 24 bits, and its values. A checkpoint has the section "peer ID NAME" for each vector.
namespace gossamer {

using PeerVectors = std::map<Kept, std::span<const float>>;
using StoredPeers = std::map<ClientId, TrainingState>;

inline PeerVectors views_of(const TrainingState& state) { return {state.begin(), state.end()}; }
// Returns the form for the wire, without the empty vectors. Requires the model.
FloatBuffer join_peer_state(const PeerVectors& vectors);
// Returns views of an untrusted state, or `malformed`.
Result<PeerVectors> split_peer_state(std::span<const float> state, std::size_t model_floats);

// The vectors must stay until the checkpoint is written.
void save_peer_state(CheckpointWriter& writer, ClientId peer, const PeerVectors& vectors);
// Reads a checkpoint of any release, of a run with these options but for their number of peers. Throws
// FileError.
StoredPeers read_peer_states(const CheckpointReader& reader, const Options& options,
                             const ParameterLayout& layout);

// Returns the number of the optimizer's floats; 0 if the optimizer is not kept.
std::size_t optimizer_floats(const Options& options, const ParameterLayout& layout);
// Returns the length of the longest valid state.
std::size_t most_peer_floats(const Options& options, const ParameterLayout& layout);

// Returns whether a peer's state has more than its model: momentum, residuals, or in gossip of differences
// its neighbours' copy of its model.
bool peers_show_more(const Options& options);

// Merges the `states` of a checkpoint with another number of peers into the state with which each of
// data.clients peers resumes. Throws FileError if they do not fit.
TrainingState state_for_new_peer_count(const Options& options, const ParameterLayout& layout,
                                       const StoredPeers& states);

}  // namespace gossamer
