#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "datasets/preparation/data_description.h"
#include "models/export/integer_network.h"
#include "models/export/onnx_graph.h"

// Builds the ONNX graph that maps a user's raw examples to a trained model's predictions (docs/export.md).
namespace gossamer {

// The projection of `gossamer pca`, which maps a user's examples to a model's features.
struct Projection {
  DataDescription source;
  std::vector<float> directions;  // [dimensions, source.shape.feature_count()]
  bool lacks_noise = false;       // the directions, scale or fill values were computed without DP noise
};

struct ExportForm {
  bool as_floats = false;   // see add_inputs()
  bool packs_zeros = true;  // see add_layers()
  std::optional<Projection> projection{};
};

OnnxGraph onnx_model(const DataDescription& data, const TrainedNetwork& trained,
                     const IntegerNetwork& integers, const ExportForm& form);

// Returns the ONNX file's metadata. `description` is the model's JSON, with the user's columns and classes.
std::map<std::string, std::string> onnx_metadata(const std::string& description);

}  // namespace gossamer
