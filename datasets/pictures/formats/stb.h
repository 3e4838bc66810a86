#pragma once

#include "datasets/pictures/formats/formats.h"

namespace gossamer {

// Returns whether the build has the optional library stb. Without it, the functions below throw.
bool has_stb();

// Decodes into `raster`, which has the extents of the file's header. stb_image reads missing bytes as zeros,
// so the caller must check the file's length first.
void decode_with_stb(const PictureFile& file, Raster& raster);

// Resamples `raster` into `scaled`, which has the same channels and depth.
void scale_with_stb(const Raster& raster, Raster& scaled);

}  // namespace gossamer
