#pragma once

#include "core/options.h"
#include "core/rng.h"
#include "datasets/pictures/formats/raster.h"

namespace gossamer {

inline constexpr double kSmallestCentreCrop = 0.01;

// One draw of client.random_resized_crop.
struct RandomCrop {
  double least_area;  // smallest crop, as a fraction of the picture's area
  Rng rng;
};

// Return a centre crop and a random crop, for a result of `size` x `size` pixels.
WantedRegion centre_crop_region(int size, double fraction);
WantedRegion random_crop_region(int size, const RandomCrop& crop);

// Throws ConfigError if the data cannot be cropped.
void check_crops(const Options& options);

}  // namespace gossamer
