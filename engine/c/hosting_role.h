#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "engine/c/request_queue.h"
#include "engine/run.h"

namespace gossamer {

// The parts of a hosting role that differ between a server and a simulation.
struct HostedRun {
  // Resolves and completes the setup on the loop's thread, like set_up_tensor_server(). The setup already has
  // the options, `evaluate`, `stop_requested`, `recorded` and, without model.initial, the declared model.
  std::function<void(RunSetup&)> set_up;
  // Runs the training on a thread of the library. Its first request must carry the run's `folder`.
  std::function<std::optional<RunResult>(RunSetup&, RequestQueue&)> run;
  std::function<std::string(ClientId)> state_of_client;  // implements LoopRole::state_of_client()
  bool allows_several = false;
  // Whether gossamer_stop() cancels the open and later requests. gossamer_close() always does.
  bool stop_calls_off = true;
};

// Returns a role that holds the model, and issues GOSSAMER_DECLARE, the server's _EVALUATE, _RECORDED and
// _FINISHED. If the server's evaluation is cancelled, its round has no test metrics.
std::unique_ptr<LoopRole> make_hosting_role(Options given, bool evaluates, HostedRun hosted);

}  // namespace gossamer
