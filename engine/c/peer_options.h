#pragma once

#include <string>

#include "core/options.h"

// The keys of gossamer_peer_open() and gossamer_meeting_open(). All functions throw ConfigError.
namespace gossamer {

// Both refuse the keys that would be ignored, and fill in defaults. Addresses become numeric.
Options options_of_peer(Options given, bool has_buckets);
Options options_of_meeting(Options given);

// Whether peers sum the changes of their models, and not gradients.
inline bool has_local_steps(const Options& options) { return options.text("algorithm.name") != "sync_sgd"; }
// The keys that all peers must share, as terms (peers/elastic/membership.h).
std::string terms_of_keys(const Options& options);

}  // namespace gossamer
