#pragma once

#include <optional>

#include "comms/zmq_transport.h"
#include "core/options.h"

namespace gossamer {

// The keys of security.* for this process's connections over ZeroMQ; empty if it has no keys. All throw
// ConfigError if a key of the configuration is missing beside the others, and FileError if a file cannot be
// read.

// Returns whether security.key_file names a folder, in which client K finds K.key.
bool has_key_folder(const Options& options);
// security.server_key, which must be set.
std::string public_key_of_server(const Options& options);
// For a socket to which clients connect.
std::optional<ZmqServerKeys> server_keys(const Options& options);
// For a client's connection to its server.
std::optional<ZmqClientKeys> client_keys(const Options& options);
// For a peer's connections to other peers; empty if it has no folder with their keys.
std::optional<ZmqServerKeys> peer_keys(const Options& options);
// For a server process that connects to another one. They have the same keys, unless security.server_key says
// otherwise.
std::optional<ZmqClientKeys> keys_between_servers(const Options& options);

TlsFiles tls_files(const Options& options);
// For a client's connection to server.connect.
ZmqClientSettings client_settings(const Options& options, const ZmqLimits& limits);

}  // namespace gossamer
