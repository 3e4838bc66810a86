#include "datasets/pictures/scaling.h"

#include "datasets/pictures/fast_scaler.h"
#include "datasets/pictures/formats/stb.h"

namespace gossamer {

Scaler chosen_scaler(const Options& options) {
  return options.text("data.pictures.scaler") == "stb" ? Scaler::stb : Scaler::fast;
}

Raster resize_raster(const Raster& raster, int width, int height, Scaler scaler) {
  Raster scaled = blank_raster(width, height, raster.channels, raster.is_deep);
  scaler == Scaler::stb ? scale_with_stb(raster, scaled) : scale_fast(raster, scaled);
  return scaled;
}

}  // namespace gossamer
