#include "cli/export/directions_file.h"

#include <cstring>

#include "core/error.h"
#include "core/files.h"
#include "core/tensors/safetensors.h"
#include "models/files/model_description.h"

namespace gossamer {
namespace {

constexpr const char* kSourceEntry = "gossamer_source";
constexpr const char* kNoiseEntry = "gossamer_noise";

}  // namespace

void write_directions(const std::filesystem::path& folder, const Projection& projection) {
  ModelDescription description;
  description.data = projection.source;
  const std::int64_t width = projection.source.shape.feature_count();
  const StoredTensor directions{"directions",
                                "F32",
                                {std::ssize(projection.directions) / width, width},
                                std::as_bytes(std::span(projection.directions))};
  write_safetensors(folder / kDirectionsFile, {{directions},
                                               {{kSourceEntry, to_json(description)},
                                                {kNoiseEntry, projection.lacks_noise ? "false" : "true"}}});
}

Projection read_pca_projection(const std::filesystem::path& folder) {
  const std::string file = (folder / kDirectionsFile).string(), bytes = read_text(file);
  Safetensors content = parse_safetensors(file, bytes);
  const auto refuse = [&] { throw FileError(file + ": expected the directions that gossamer pca writes"); };
  if (content.tensors.size() != 1 || !content.metadata.contains(kSourceEntry)) refuse();
  Projection projection{parse_model_description(file, content.metadata[kSourceEntry]).data,
                        {},
                        content.metadata[kNoiseEntry] != "true"};
  const StoredTensor& directions = content.tensors.front();
  const ExampleShape& shape = projection.source.shape;
  if (directions.type != "F32" || directions.shape.size() != 2 || directions.bytes.empty() ||
      directions.shape.back() != shape.feature_count() || shape.kind == FeatureKind::tokens)
    refuse();
  projection.directions.resize(directions.bytes.size() / sizeof(float));
  std::memcpy(projection.directions.data(), directions.bytes.data(), directions.bytes.size());
  return projection;
}

}  // namespace gossamer
