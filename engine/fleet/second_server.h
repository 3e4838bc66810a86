// Both ends of the ZeroMQ connection between two servers (docs/secure_aggregation.md).
#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "core/options.h"
#include "engine/fleet/second_link.h"

namespace gossamer {

// Makes the second server's key pair in `folder`, unless it is there, and returns the file with the public
// key. Throws FileError and RunError.
std::filesystem::path make_second_key(const std::filesystem::path& folder);

// Answers on server.listen until it is asked to stop. With security.server_key it hears that first server
// alone. `folder` has its key and the state of each run. `listening` gets the address, in which a port * is
// replaced. Throws ConfigError, FileError, RunError and TransportError.
void serve_as_second(const Options& options, const std::filesystem::path& folder,
                     const std::function<bool()>& stop_requested,
                     const std::function<void(const std::string& endpoint)>& listening = {});

// Requires server.second.
SecondLink connect_to_second(const Options& options, std::function<bool()> stop_requested);

}  // namespace gossamer
