#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include "comms/zmq/zmq_transport.h"
#include "pipeline/stage_router.h"

// Pipelines over ZeroMQ. The leader introduces the stages, which then connect to their neighbours and to the
// shards other than 0.
namespace gossamer {

// Waits until all followers have registered at `listener`, and returns the leader's network; null after a
// request to stop. `layout` is the whole model's. All references must outlive the result.
std::unique_ptr<StageNetwork> await_stages(const Options& options, const ParameterLayout& layout,
                                           Transport& listener, const std::function<bool()>& stop_requested);

struct StageConnection {
  ZmqClientSettings server;
  ZmqServerSettings inbox;  // listens for the neighbours; with encryption it has their keys
  std::chrono::duration<double> patience{};
  // Wraps each transport, to add network.emulated_latency_ms.
  std::function<std::unique_ptr<Transport>(std::unique_ptr<Transport>)> wrap;
  Node id = kUnassignedClient;  // if unassigned, the leader assigns a stage, never a shard
};

struct JoinedStage {
  Node node;
  std::unique_ptr<StageNetwork> network;
};

// Joins the run as a stage or shard. Returns nothing after a request to stop. Throws like
// PeerRegistration::run().
std::optional<JoinedStage> join_stages(const Options& options, const ParameterLayout& layout,
                                       const StageConnection& connection,
                                       const std::function<bool()>& stop_requested);

}  // namespace gossamer
