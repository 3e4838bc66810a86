#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cli/added/module_calls.h"
#include "core/options.h"

// The arguments of add_strategy() (docs/library.md).
namespace gossamer {

// Tensors by name: a state, or the settings of a client's round.
using TensorMap = std::map<std::string, at::Tensor>;

// What each rule of a strategy gets. Models and updates are the trained parameters, as one vector of floats.
struct ServerRound {
  const Options& options;
  std::int64_t round;  // from 1
  at::Tensor model;    // a copy; undefined in `plan`, and the new model in `after_round`
  TensorMap& state;    // kept between rounds and in checkpoints
  // Returns views of such a vector, with the names and shapes of the module's parameters.
  std::function<TensorMap(const at::Tensor&)> by_name;
};

// One client's answer in a round.
struct Reply {
  std::int64_t client;
  double weight;  // its examples; 1 with server.weighting = uniform
  std::int64_t samples;
  MetricValues metrics;                // "loss", and those of its loop
  std::function<at::Tensor()> update;  // decodes the client's model minus the round's
};

// The rules of a strategy, each optional. They must keep nothing outside of ServerRound::state.
struct StrategyRules {
  // Returns those of the cohort that train, each with its Work::settings.
  std::function<std::map<std::int64_t, TensorMap>(ServerRound&, const std::vector<std::int64_t>& cohort)>
      plan{};
  // Returns the round's update, in place of server.aggregator. Buffers get their weighted mean.
  std::function<at::Tensor(ServerRound&, const std::vector<Reply>&)> aggregate{};
  // Returns the next model, in place of server.optimizer.
  std::function<at::Tensor(ServerRound&, const at::Tensor& mean)> update{};
  // Gets the numbers in the round's line of metrics.jsonl. Returns true to end the run.
  std::function<bool(ServerRound&, const MetricValues& record)> after_round{};
};

}  // namespace gossamer
