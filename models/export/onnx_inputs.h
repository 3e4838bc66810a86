#pragma once

#include <string>

#include "datasets/preparation/data_description.h"
#include "models/export/onnx_graph.h"

namespace gossamer {

// Adds the graph's inputs, and returns the features as a file's reader gives them: [n, shape.features...].
// `as_floats`: one input of these features, in place of bytes, columns or several arrays.
std::string add_inputs(OnnxGraph& graph, const DataDescription& data, bool as_floats);

// Adds the nodes that fill and scale the features, like prepared().
std::string add_preparation(OnnxGraph& graph, std::string features, const DataDescription& data);

}  // namespace gossamer
