#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/tensors/value_range.h"
#include "models/export/trained_network.h"

namespace gossamer {

// A tensor whose value is level * scale, with a scale per row.
template <class Level>
struct IntegerTensor {
  std::vector<Level> levels;
  std::vector<float> scales;
};

// The quantized tensors of an 8-bit network, by name. Empty for a float network.
struct IntegerNetwork {
  std::map<std::string, Grid> grids;  // quantization grids of the input and all outputs but the logits
  std::map<std::string, IntegerTensor<std::int8_t>> weights;
  std::map<std::string, IntegerTensor<std::int32_t>> biases;
};

// Returns whether quantizing needs activation ranges. ONNX has no integer LSTM, so a network with an LSTM has
// only its weights quantized.
bool needs_ranges(const Network& network);

// Rounds the network's values, and returns them as integers. Requires folded batch norms and finite values.
// Throws std::invalid_argument with the name of a value whose range is missing or invalid.
IntegerNetwork round_to_integers(TrainedNetwork& trained, const std::map<std::string, ValueRange>& ranges);

}  // namespace gossamer
