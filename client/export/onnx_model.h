#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/datasets/preparation/data_description.h"
#include "client/export/integer_network.h"
#include "client/export/onnx_graph.h"

// A trained model from a user's raw examples to predictions (docs/export.md).
namespace gossamer {

// The step of gossamer pca from a user's examples to a model's features.
struct Projection {
  DataDescription source;
  std::vector<float> directions;  // [dimensions, source.shape.feature_count()]
  bool lacks_noise = false;       // in the directions, or in the source's scale or fill values
};

struct ExportForm {
  bool as_floats = false;   // see add_inputs()
  bool packs_zeros = true;  // see add_layers()
  std::optional<Projection> projection{};
};

OnnxGraph onnx_model(const DataDescription& data, const TrainedNetwork& trained,
                     const IntegerNetwork& integers, const ExportForm& form);

// The file's metadata. `description`: the JSON of the model's, with the columns and classes of the user's
// data.
std::map<std::string, std::string> onnx_metadata(const std::string& description);

}  // namespace gossamer
