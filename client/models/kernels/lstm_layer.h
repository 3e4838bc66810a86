#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>
#include <functional>
#include <tuple>
#include <vector>

#include "client/models/layers.h"

namespace gossamer {

struct LstmStates {
  at::Tensor hidden, cell;
};

// The recurrent half of an LSTM layer of any width, on floats in host memory. `sums` [steps, n, 4 * width] is
// contiguous, has the inputs' part of the gates with the biases, and is overwritten. The states at the start
// are [n, width]. Returns all hidden states, [steps, n, width], which must not be changed, and the last cell.
LstmStates lstm_steps(const at::Tensor& sums, const at::Tensor& of_hidden, const LstmStates& start);
// A whole layer: x is [steps, n, in]. The biases may be undefined.
LstmStates lstm_direction(const at::Tensor& x, const LstmWeights& weights, const LstmStates& start);

// The arguments of at::lstm(), with the steps on the first axis.
struct LstmStack {
  at::Tensor input;
  std::vector<at::Tensor> start, weights;
  bool has_biases;
  std::int64_t layers;
  double dropout;
  bool training, bidirectional;

  // Returns whether run() can take them: no projections, no other type than float, no wrong shape.
  bool fits() const;
  // Returns the results of at::lstm(). `direction` has the contract of lstm_direction().
  using Direction = std::function<LstmStates(const at::Tensor&, const LstmWeights&, const LstmStates&)>;
  std::tuple<at::Tensor, at::Tensor, at::Tensor> run(const Direction& direction) const;
};

}  // namespace gossamer
