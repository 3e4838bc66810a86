// Szegedy et al.: "Going deeper with convolutions", CVPR 2015. Sizes are rounded as in torchvision, with
// which pretrained models were made.
#include "datasets/pictures/crops.h"

#include <algorithm>
#include <cmath>

#include "core/error.h"

namespace gossamer {
namespace {

PixelBox random_box(RandomCrop crop, int width, int height) {
  constexpr double kWidest = 4.0 / 3;
  constexpr int kAttempts = 10;
  const auto offset = [&](double spare) {
    return static_cast<double>(crop.rng.below(static_cast<std::uint64_t>(spare) + 1));
  };
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const double area = (crop.least_area + (1 - crop.least_area) * crop.rng.uniform()) * width * height;
    const double aspect = std::pow(kWidest, 2 * crop.rng.uniform() - 1);
    const double across = std::round(std::sqrt(area * aspect)), down = std::round(std::sqrt(area / aspect));
    if (across >= 1 && across <= width && down >= 1 && down <= height)
      return {offset(width - across), offset(height - down), across, down};
  }
  const double across = std::min<double>(width, std::round(height * kWidest));
  const double down = std::min<double>(height, std::round(width * kWidest));
  return {std::floor((width - across) / 2), std::floor((height - down) / 2), across, down};
}

// Returns the centre crop of a picture, as if its shorter side had been scaled to size / fraction.
PixelBox centre_box(int size, double fraction, int width, int height) {
  const auto along = [&](int extent) {
    const double scaled = std::floor(std::floor(size / fraction) * extent / std::min(width, height));
    return std::pair(std::nearbyint((scaled - size) / 2) * extent / scaled, 1.0 * size * extent / scaled);
  };
  const auto [left, across] = along(width);
  const auto [top, down] = along(height);
  return {left, top, across, down};
}

}  // namespace

// Decodes at least twice the final size, so that the scaler's filter decides the result, not the decoder's.
WantedRegion centre_crop_region(int size, double fraction) {
  return {std::bind_front(centre_box, size, fraction), 2 * size};
}

WantedRegion random_crop_region(int size, const RandomCrop& crop) {
  return {std::bind_front(random_box, crop), size, /*may_skip=*/true};
}

void check_crops(const Options& options) {
  const std::string random = "client.random_resized_crop", centre = "data.pictures.crop";
  const bool is_random = options.schema().find(random) != nullptr && options.real(random) > 0;
  const double fraction = options.real(centre);
  if (!is_random && fraction == 0) return;
  const auto refuse = [&](const std::string& key, const std::string& why) {
    throw ConfigError(key + " = " + options.raw(key) + ": " + why);
  };
  if (options.text("data.dataset") != "pictures")
    refuse(is_random ? random : centre, "only used with data.dataset = pictures; leave it out");
  if (options.integer("data.pictures.size") == 0)
    refuse(is_random ? random : centre, "needs the size of its results; give data.pictures.size");
  if (fraction > 0 && fraction < kSmallestCentreCrop) refuse(centre, "expected 0, or 0.01 to 1");
}

}  // namespace gossamer
