#pragma once

#include <filesystem>
#include <string>
#include <utility>

#include "client/models/files/model_description.h"
#include "client/models/stages/gathered_weights.h"

namespace gossamer {

// The files of a whole model.name or model.file, from its stages' values. Throws RunError.
class JoinedModel {
 public:
  // `path`: the model.pt to write. Its folder must exist.
  JoinedModel(ModelOutline outline, std::filesystem::path path)
      : weights_(std::move(outline), path), path_(std::move(path)) {}

  // As GatheredWeights::write().
  void write(BlockRange stage, std::size_t offset, std::span<const float> values) {
    weights_.write(stage, offset, values);
  }
  // Writes model.pt and model.safetensors as one process does, and returns the summary's model_sha256.
  // Requires all values.
  std::string save(const Options& options, const ExampleShape& shape, ModelDescription description);

 private:
  GatheredWeights weights_;
  std::filesystem::path path_;
};

}  // namespace gossamer
