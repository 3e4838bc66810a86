#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "comms/transport.h"
#include "core/options.h"
#include "server/coordinator.h"

namespace gossamer {

using FuzzKeys = std::map<std::string, std::string>;

// Configurations for three clients and six rounds, in all sync modes, each with `keys`.
std::vector<Options> fuzzed_settings(const FuzzKeys& keys);

struct FuzzedServer {
  std::unique_ptr<Coordinator> coordinator;
  std::vector<Message> sent;  // `from` is the receiver
  bool failed = false;        // too few clients were left, or no update counted
};

// Runs a server to the end of the script, and leaves its folder as a killed process would. The script's
// second and third byte set up the server; from the fifth on, four bytes are one frame or fault of a client.
FuzzedServer run_fuzzed_server(const Options& options, std::span<const std::uint8_t> script,
                               const std::function<void(const RoundMetrics&, const Coordinator&)>& recorded);

// The same for the first aggregator of a tree, whose parent answers each update with a model. Returns the
// frames for the parent.
std::vector<Message> run_fuzzed_aggregator(const Options& options, std::span<const std::uint8_t> script);

}  // namespace gossamer
