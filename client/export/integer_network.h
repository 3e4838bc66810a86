#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/export/trained_network.h"
#include "core/tensors/value_range.h"

namespace gossamer {

// A tensor whose value is level * scale, with a scale per row.
template <class Level>
struct IntegerTensor {
  std::vector<Level> levels;
  std::vector<float> scales;
};

// The parts of a network that are in 8 bits, by their names. Empty for a network of floats.
struct IntegerNetwork {
  std::map<std::string, Grid> grids;  // for the input and all outputs but the logits
  std::map<std::string, IntegerTensor<std::int8_t>> weights;
  std::map<std::string, IntegerTensor<std::int32_t>> biases;
};

// ONNX has no LSTM on integers: such a network has only its weights in 8 bits, and needs no ranges.
bool needs_ranges(const Network& network);

// Rounds the network's values, and returns them as integers. Requires folded batch norms and finite values.
// Throws std::invalid_argument with the name of a value whose range is missing or invalid.
IntegerNetwork round_to_integers(TrainedNetwork& trained, const std::map<std::string, ValueRange>& ranges);

}  // namespace gossamer
