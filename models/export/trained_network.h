#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "models/networks/network.h"

namespace gossamer {

// A network with the values of its parameters and buffers, for evaluation only.
struct TrainedNetwork {
  Network network;
  std::map<std::string, std::vector<float>> values;  // by the tensors' names, in row-major order

  // Returns the operations in topological order; the last one gives the logits.
  std::vector<const Operation*> operations() const;
  std::int64_t parameters() const;
  std::int64_t nonzero_parameters() const;
  std::int64_t multiplications() const;  // per example
};

// Moves each batch norm into the convolution before it, which takes over the name of its output.
void fold_batch_norms(TrainedNetwork& trained);

// Removes the filters and hidden units that are always 0, or that nothing reads, with the weights that read
// them. Each layer keeps at least one. The logits stay the same. Requires folded batch norms.
void remove_dead_channels(TrainedNetwork& trained);

}  // namespace gossamer
