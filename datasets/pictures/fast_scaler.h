#pragma once

#include "datasets/pictures/formats/raster.h"

namespace gossamer {

// Resampling filters. `mitchell` and `bicubic` enlarge with Catmull-Rom. Downscaling widens the kernel.
enum class ScaleFilter : std::uint8_t { mitchell, bicubic, bilinear };

// Resamples raster.box into `scaled`, which has the channels and depth of `raster`. The result is
// bit-identical on every CPU.
void scale_fast(const Raster& raster, Raster& scaled, ScaleFilter filter = ScaleFilter::mitchell);

}  // namespace gossamer
