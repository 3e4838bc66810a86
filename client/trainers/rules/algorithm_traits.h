#pragma once

#include <string>
#include <vector>

namespace gossamer {

// An algorithm's requirements of the configuration, and its clients' capabilities. Configuration errors and
// docs/combinations.md are derived from them.
struct AlgorithmTraits {
  // The required topology: any; a server directly above its clients; peers that all-reduce one model; gossip
  // neighbours with a model each; or (one_model) either `server` or `summing_peers`.
  enum class Needs { anybody, server, summing_peers, neighbours, one_model };

  Needs needs = Needs::anybody;
  std::vector<std::string> sync_modes{};  // the supported values of sync.mode; empty: all
  std::string why{};                      // the reason in error messages: "... only, since `why`"
  std::string alternative = "local_sgd";  // an algorithm without these requirements, to suggest

  bool client_state = false;          // clients keep state between rounds
  bool exchanges_on_request = false;  // supports sync.pull = on_request: answers before it trains
  bool reports_on_tau = false;        // updates carry a TauReport (sync.local_steps = adaptive)
  // Peers exchange gradients in every step (TrainTask::exchange), so that all their updates are equal.
  bool exchanges_gradients = false;
  bool keeps_partial_work = false;  // a straggler's partial epochs count as its update
  bool adds_up = false;             // the server adds asynchronous updates as they are, as steps
};

}  // namespace gossamer
