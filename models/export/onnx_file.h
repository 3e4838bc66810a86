#pragma once

#include <map>
#include <string>

#include "models/export/onnx_graph.h"

namespace gossamer {

// Throws ConfigError if this build lacks the ONNX library.
void require_onnx();

// Serializes a graph as ONNX, opset 13. Throws ConfigError beyond the format's 2 GB, or without the library.
std::string onnx_bytes(const OnnxGraph& graph, const std::string& name,
                       const std::map<std::string, std::string>& metadata);

}  // namespace gossamer
