#pragma once

#include <string>
#include <vector>

namespace gossamer {

// What an algorithm needs of the rest of the configuration, and what its clients can do. Refusals and
// docs/combinations.md follow from it.
struct AlgorithmTraits {
  // A server right above its clients, peers with one model, neighbours with a model each, or either of the
  // first two.
  enum class Needs { anybody, server, summing_peers, neighbours, one_model };

  Needs needs = Needs::anybody;
  std::vector<std::string> sync_modes{};  // that it works with; empty: all
  std::string why{};                      // not with the others: "... only, since `why`"
  std::string alternative = "local_sgd";  // an algorithm that needs nothing of this

  bool client_state = false;          // clients keep something from round to round
  bool exchanges_on_request = false;  // it can answer a model before it trains (sync.pull = on_request)
  bool reports_on_tau = false;        // updates carry a TauReport (sync.local_steps = adaptive)
  // Peers exchange gradients in every step (TrainTask::exchange), so that their updates are one and the same.
  bool exchanges_gradients = false;
  bool trains_on_device = false;    // its trainers work where run.device says
  bool keeps_partial_work = false;  // what a straggler manages of its epochs counts
  bool adds_up = false;             // asynchronous updates are steps that the server adds as they are
};

}  // namespace gossamer
