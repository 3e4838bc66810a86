#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>
#include <functional>
#include <tuple>
#include <vector>

#include "models/layers.h"

namespace gossamer {

struct LstmStates {
  at::Tensor hidden, cell;
};

// Runs the recurrent half of an LSTM layer of any width, on floats in host memory. `sums` [steps, n, 4 *
// width] is contiguous, has the inputs' part of the gates with the biases, and is overwritten. The states in
// `start` are [n, width]. Returns all hidden states, [steps, n, width] and read-only, and the last cell.
LstmStates run_lstm_recurrence(const at::Tensor& sums, const at::Tensor& of_hidden, const LstmStates& start);
// Runs one direction of an LSTM layer on x [steps, n, in]. The biases may be undefined.
LstmStates run_lstm_direction(const at::Tensor& x, const LstmWeights& weights, const LstmStates& start);

// The arguments of at::lstm(), with the steps on the first axis.
struct LstmStack {
  at::Tensor input;
  std::vector<at::Tensor> start, weights;
  bool has_biases;
  std::int64_t layers;
  double dropout;
  bool training, bidirectional;

  // Returns whether run() supports these arguments: floats of valid shapes, without projections.
  bool is_supported() const;
  using Direction = std::function<LstmStates(const at::Tensor&, const LstmWeights&, const LstmStates&)>;
  // Returns the results of at::lstm(). `direction` has the contract of run_lstm_direction().
  std::tuple<at::Tensor, at::Tensor, at::Tensor> run(const Direction& direction) const;
};

}  // namespace gossamer
