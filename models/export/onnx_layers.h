#pragma once

#include <string>

#include "models/export/integer_network.h"
#include "models/export/onnx_graph.h"

namespace gossamer {

// Adds the network's operations on `input`, and returns the logits. `packs_zeros`: a tensor of mostly zeros
// is stored as its other values with the gaps between them. Requires folded batch norms.
std::string add_layers(OnnxGraph& graph, const std::string& input, const TrainedNetwork& trained,
                       const IntegerNetwork& integers, bool packs_zeros);

}  // namespace gossamer
