#pragma once

#include <string>

#include "core/options.h"

// The settings of gossamer_peer_open() and gossamer_meeting_open(). All functions throw ConfigError.
namespace gossamer {

// These two refuse settings that would be ignored, fill in defaults, and make addresses numeric.
Options resolve_peer_options(Options given, bool has_buckets);
Options resolve_rendezvous_options(Options given);

// Returns whether peers all-reduce the changes of their models, and not gradients.
inline bool has_local_steps(const Options& options) { return options.text("algorithm.name") != "sync_sgd"; }
// Returns the settings that must be equal at all peers, as terms (peers/elastic/membership.h).
std::string agreed_settings_text(const Options& options);

}  // namespace gossamer
