#pragma once

#include <string>

#include "comms/joining/run_description.h"
#include "core/options.h"

// The default of a real site's client.state_dir: a folder in GOSSAMER_STATE, or in the user's state folder.
namespace gossamer {

// Unless client.state_dir is given, makes the folder of this run, server, id and `data`, and sets it as the
// default. If that fails, the setting stays empty; a site with a privacy budget gets a ConfigError instead.
void set_default_state_dir(Options& options, const RunDescription& run, const std::string& data);

// Removes the client's states from such a folder at the run's end. What the site has released stays on
// record, since a server could otherwise erase it by ending the run.
void remove_method_states(const Options& options, ClientId client);

}  // namespace gossamer
