#pragma once

#include "client/datasets/pictures/formats/raster.h"

namespace gossamer {

// `mitchell` enlarges as `bicubic` does, with Catmull-Rom's filter. All widen when they shrink.
enum class ScaleFilter : std::uint8_t { mitchell, bicubic, bilinear };

// Fills `scaled`, which has the channels and depth of `raster`, from its box. The bits are the same on every
// processor.
void scale_fast(const Raster& raster, Raster& scaled, ScaleFilter filter = ScaleFilter::mitchell);

}  // namespace gossamer
