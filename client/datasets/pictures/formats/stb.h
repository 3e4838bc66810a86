#pragma once

#include "client/datasets/pictures/formats/formats.h"

namespace gossamer {

// The library stb is optional. Without it, the functions below throw an error that names it.
bool has_stb();

// stb_image takes missing bytes for zeros, so the caller checks the length first. Fills `raster`, which has
// the extents of the file's header.
void decode_with_stb(const PictureFile& file, Raster& raster);

// Fills `scaled`, which has the channels and depth of `raster`.
void scale_with_stb(const Raster& raster, Raster& scaled);

}  // namespace gossamer
