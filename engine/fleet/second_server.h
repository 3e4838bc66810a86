// Both ends of the ZeroMQ connection between two servers (docs/secure_aggregation.md).
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "core/options.h"
#include "engine/fleet/second_link.h"

namespace gossamer {

// Makes the second server's key pair in `folder` unless it exists, and returns the public key's file. Throws
// FileError and RunError.
std::filesystem::path make_second_server_key(const std::filesystem::path& folder);

// Runs the second server on server.listen until it is asked to stop. With security.server_key it admits only
// that first server. `folder` has its key and the state of each run. `listening` gets the address, in which a
// port * is replaced. Throws ConfigError, FileError, RunError and TransportError.
void serve_as_second_server(const Options& options, const std::filesystem::path& folder,
                            const std::function<bool()>& stop_requested,
                            const std::function<void(const std::string& endpoint)>& listening = {});

// Returns a link to the second server at server.second, which must be set.
SecondServerLink connect_to_second(const Options& options, std::function<bool()> stop_requested);

}  // namespace gossamer
