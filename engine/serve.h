#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "engine/run.h"
#include "server/driver/status_board.h"

namespace gossamer {

// How a host watches a server of a fleet. Both are optional.
struct ServerWatch {
  // Called once clients can connect, with the address (a port * is replaced) and the run's folder, which is
  // empty at an aggregator and a further shard.
  std::function<void(const std::string& endpoint, const std::filesystem::path& folder)> listening{};
  StatusBoard* board = nullptr;  // hears of the root's clients
};

// Serves a run over ZeroMQ on the calling thread, in the role that the configuration gives this process:
// root, aggregator, further shard, or meeting point of peers. Returns nothing for an aggregator or a further
// shard, which keep no results. Throws ConfigError, FileError and RunError.
std::optional<RunResult> serve(RunSetup& setup, const ServerWatch& watch = {});

}  // namespace gossamer
