#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "engine/run.h"
#include "server/driver/status_board.h"

namespace gossamer {

// Optional hooks by which the host watches a server.
struct ServerHooks {
  // Called once clients can connect, with the address (a port * is replaced) and the run's folder, which is
  // empty at an aggregator and at shards other than 0.
  std::function<void(const std::string& endpoint, const std::filesystem::path& folder)> listening{};
  StatusBoard* board = nullptr;  // receives the status of the root's clients
};

// Serves a run over ZeroMQ on the calling thread, in the role that the configuration gives this process:
// root, aggregator, shard other than 0, or rendezvous of peers. Returns nothing for an aggregator or such a
// shard, which keep no results. Throws ConfigError, FileError and RunError.
std::optional<RunResult> serve(RunSetup& setup, const ServerHooks& watch = {});

}  // namespace gossamer
