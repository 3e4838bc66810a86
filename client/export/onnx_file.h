#pragma once

#include <map>
#include <string>

#include "client/export/onnx_graph.h"

namespace gossamer {

// Throws ConfigError if this build lacks the ONNX library.
void require_onnx();

// The bytes of an ONNX file of opset 13. Throws ConfigError for more than the format's 2 GB, and as above.
std::string onnx_bytes(const OnnxGraph& graph, const std::string& name,
                       const std::map<std::string, std::string>& metadata);

}  // namespace gossamer
