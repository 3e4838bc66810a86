// GIF, by stb_image, once the file is known to be whole.
#include "datasets/pictures/formats/formats.h"
#include "datasets/pictures/formats/stb.h"

namespace gossamer {
namespace {

std::uint64_t gif_palette_bytes(std::uint32_t flags) { return (flags & 0x80U) != 0 ? 6U << (flags & 7U) : 0; }

int count_gif_frames(const PictureFile& file) {
  constexpr std::uint32_t kFrame = 0x2C, kExtension = 0x21, kTrailer = 0x3B;
  constexpr std::uint64_t kScreenBytes = 13, kFrameHeaderBytes = 11;
  int frames = 0;
  for (std::uint64_t at = kScreenBytes + gif_palette_bytes(file.little_endian(10, 1));;) {
    const std::uint32_t kind = file.little_endian(at, 1);
    if (kind == kTrailer) return frames;
    if (kind != kFrame && kind != kExtension) file.refuse("an invalid block at offset " + std::to_string(at));
    frames += kind == kFrame ? 1 : 0;
    at += kind == kFrame ? kFrameHeaderBytes + gif_palette_bytes(file.little_endian(at + 9, 1)) : 2;
    // Skips the sub-blocks, which begin with their length, up to an empty one.
    while (const std::uint32_t length = file.little_endian(at++, 1)) at += length;
  }
}

}  // namespace

Raster decode_gif(const PictureFile& file) {
  const int frames = count_gif_frames(file);
  if (frames == 0) file.refuse("it has no frame");
  Raster raster = file.raster(file.little_endian(6, 2), file.little_endian(8, 2), 4);
  decode_with_stb(file, raster);
  raster.has_more_frames = frames > 1;
  return raster;
}

}  // namespace gossamer
