#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "engine/c/request_queue.h"
#include "engine/run.h"

namespace gossamer {

// The difference between a server and a simulation.
struct HostedRun {
  // Resolves and completes the setup, on the loop's thread, as set_up_tensor_server() does. The setup has the
  // given options, the declared model unless model.initial is set, `evaluate`, `stop_requested` and
  // `recorded`.
  std::function<void(RunSetup&)> set_up;
  // On a thread of the library. The first request that it makes has the `folder`.
  std::function<std::optional<RunResult>(RunSetup&, RequestQueue&)> run;
  std::function<std::string(ClientId)> state_of;  // as LoopRole's
  bool allows_several = false;
  // Whether gossamer_stop() calls off the open and later requests. gossamer_close() always does.
  bool stop_calls_off = true;
};

// A role that holds the model. It makes GOSSAMER_DECLARE, the server's _EVALUATE, _RECORDED and _FINISHED. An
// evaluation of the server that is called off leaves its round without test figures.
std::unique_ptr<LoopRole> make_hosting_role(Options given, bool evaluates, HostedRun hosted);

}  // namespace gossamer
