#pragma once

#include <filesystem>
#include <string>

#include "comms/joining/run_description.h"
#include "core/options.h"

// The default of a real site's client.state_dir: a folder in GOSSAMER_STATE, or in the user's state folder.
namespace gossamer {

// Returns that folder; empty if the environment names none.
std::filesystem::path state_home();
// Returns the default for this run, server, id and `data`, which need not exist.
std::filesystem::path default_state_dir(const Options& options, const RunDescription& run,
                                        const std::string& data);

// Unless client.state_dir is given, makes the folder of this run, server, id and `data`, and sets it as the
// default. If that fails, the setting stays empty; a site with a privacy budget gets a ConfigError instead.
void set_default_state_dir(Options& options, const RunDescription& run, const std::string& data);

// Returns client.id, or else the number under which the site has kept its state, or else kUnassignedClient.
ClientId id_to_ask_for(const Options& options);
// For a site whose stored number the server has refused.
void warn_of_taken_id();

// Logs where the client's state stays at the end of a run, or removes its default folder if it has none.
void leave_state_folder(const Options& options, ClientId client);

}  // namespace gossamer
