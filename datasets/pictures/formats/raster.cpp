#include "datasets/pictures/formats/raster.h"

#include <algorithm>
#include <utility>

namespace gossamer {
namespace {

// Reduces 16-bit samples to 8 bits if each has two equal bytes, which loses nothing.
void narrow_to_8_bits_if_lossless(Raster& raster) {
  const std::size_t samples = raster.samples();
  for (std::size_t i = 0; i < samples; ++i) {
    if (raster.bytes[2 * i] != raster.bytes[2 * i + 1]) return;
  }
  for (std::size_t i = 0; i < samples; ++i) raster.bytes[i] = raster.bytes[2 * i];
  raster.bytes.resize(samples);
  raster.is_deep = false;
}

void blend_onto_white(Raster& raster) {
  const auto colours = static_cast<std::size_t>(raster.channels) - 1;
  const std::size_t pixels = raster.pixels();
  const std::uint32_t white = raster.white(), first_alpha = raster.at(colours);
  bool alpha_varies = false, is_all_white = true;
  for (std::size_t pixel = 0; pixel < pixels; ++pixel) {
    const std::size_t from = pixel * (colours + 1);
    const std::uint32_t alpha = raster.at(from + colours);
    raster.was_transparent |= alpha != white;
    alpha_varies |= alpha != first_alpha;
    for (std::size_t colour = 0; colour < colours; ++colour) {
      std::uint32_t value = raster.at(from + colour);
      if (alpha != white && !raster.is_premultiplied) value = (value * alpha + white / 2) / white;
      value = std::min(white, value + white - alpha);
      is_all_white &= value == white;
      raster.set(pixel * colours + colour, value);
    }
  }
  raster.vanished_on_white = alpha_varies && is_all_white;
  --raster.channels;
  raster.bytes.resize(pixels * raster.pixel_bytes());
}

void turn_upright(Raster& raster) {
  const int orientation = std::exchange(raster.orientation, 1);
  const bool transposes = orientation >= 5;
  // The corner at which the stored picture begins.
  const bool starts_right = orientation == 2 || orientation == 3 || orientation == 7 || orientation == 8;
  const bool starts_below = orientation == 3 || orientation == 4 || orientation == 6 || orientation == 7;
  const auto width = static_cast<std::size_t>(raster.width), height = static_cast<std::size_t>(raster.height);
  const std::size_t size = raster.pixel_bytes();
  std::vector<std::uint8_t> upright(raster.bytes.size());
  for (std::size_t y = 0; y < height; ++y) {
    const std::size_t row = starts_below ? height - 1 - y : y;
    for (std::size_t x = 0; x < width; ++x) {
      const std::size_t column = starts_right ? width - 1 - x : x;
      const std::size_t to = transposes ? x * height + y : y * width + x;
      std::memcpy(&upright[to * size], &raster.bytes[(row * width + column) * size], size);
    }
  }
  raster.bytes = std::move(upright);
  if (transposes) std::swap(raster.width, raster.height);
  raster.was_turned = true;
}

}  // namespace

Raster blank_raster(int width, int height, int channels, bool is_deep) {
  Raster raster{.width = width, .height = height, .channels = channels, .is_deep = is_deep};
  raster.bytes.resize(raster.pixels() * raster.pixel_bytes());
  return raster;
}

Raster to_upright_and_opaque(Raster raster) {
  if (raster.is_deep) narrow_to_8_bits_if_lossless(raster);
  if (raster.channels % 2 == 0) blend_onto_white(raster);
  if (raster.orientation >= 2 && raster.orientation <= 8) turn_upright(raster);
  return raster;
}

// Weights the colours as ITU-R BT.601 does, in 256ths.
Raster to_grey(const Raster& raster) {
  if (raster.channels == 1) return raster;
  Raster grey = blank_raster(raster.width, raster.height, 1, raster.is_deep);
  for (std::size_t i = 0; i < grey.pixels(); ++i)
    grey.set(i, (77 * raster.at(3 * i) + 150 * raster.at(3 * i + 1) + 29 * raster.at(3 * i + 2)) / 256);
  grey.box = raster.box;
  return grey;
}

}  // namespace gossamer
