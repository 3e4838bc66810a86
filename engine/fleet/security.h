#pragma once

#include <optional>

#include "comms/zmq/zmq_transport.h"
#include "core/options.h"

namespace gossamer {

// Loads the keys that security.* names for this process's ZeroMQ connections; nothing if it has none. All
// functions throw ConfigError if only some of the needed settings are given, and FileError if a file cannot
// be read.

// Returns whether security.key_file names a folder, in which client K finds K.key.
bool has_key_folder(const Options& options);
// Returns the public key that security.server_key gives. The setting must be set.
std::string public_key_of_server(const Options& options);
// Returns the keys of a socket to which clients connect.
std::optional<ZmqServerKeys> server_keys(const Options& options);
// Returns the keys of a client's connection to its server.
std::optional<ZmqClientKeys> client_keys(const Options& options);
// Returns the keys of a peer's connections to other peers; nothing without security.clients.
std::optional<ZmqServerKeys> peer_keys(const Options& options);
// Returns the keys with which one server process connects to another. Both have the same key pair, unless
// security.server_key says otherwise.
std::optional<ZmqClientKeys> keys_between_servers(const Options& options);

TlsFiles tls_files(const Options& options);
// Returns the settings of a client's connection to server.connect.
ZmqClientSettings client_settings(const Options& options, const ZmqLimits& limits);

}  // namespace gossamer
