#pragma once

#include <cstdint>

#include "core/options.h"
#include "datasets/pictures/formats/raster.h"

namespace gossamer {

// data.pictures.scaler. Both shrink with Mitchell's cubic filter and enlarge with Catmull-Rom's, but they
// round differently, and checksums and splits by content hash the pixels.
enum class Scaler : std::uint8_t { stb, fast };

Scaler chosen_scaler(const Options& options);

// Resizes a raster of 1 or 3 channels. Throws ConfigError if the build lacks the scaler.
Raster resize_raster(const Raster& raster, int width, int height, Scaler scaler);

}  // namespace gossamer
