#pragma once

#include "client/datasets/pictures/formats/raster.h"

namespace gossamer {

// Fills `scaled`, which has the channels and depth of `raster`, with the same bits on every processor.
void scale_fast(const Raster& raster, Raster& scaled);

}  // namespace gossamer
