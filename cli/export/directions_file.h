#pragma once

#include <filesystem>

#include "models/export/onnx_model.h"

// The file in which gossamer pca leaves its projection for gossamer export.
namespace gossamer {

inline constexpr const char* kDirectionsFile = "directions.safetensors";

// Writes kDirectionsFile into `folder`. Throws RunError.
void write_directions(const std::filesystem::path& folder, const Projection& projection);
// Reads kDirectionsFile from `folder`. Throws FileError.
Projection read_pca_projection(const std::filesystem::path& folder);

}  // namespace gossamer
