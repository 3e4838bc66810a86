// TGA, by stb_image, once the file is known to be whole.
#include "datasets/pictures/formats/formats.h"
#include "datasets/pictures/formats/stb.h"

namespace gossamer {
namespace {

// Checks that all run-length packets are there. Each has up to 128 pixels, or one that it repeats.
void check_tga_packets(const PictureFile& file, std::uint64_t at, std::uint64_t pixels,
                       std::uint64_t pixel_bytes) {
  for (std::uint64_t done = 0; done < pixels;) {
    const std::uint32_t head = file.little_endian(at++, 1);
    const std::uint64_t count = head % 128 + 1;
    at += file.part(at, (head >= 128 ? 1 : count) * pixel_bytes).size();
    done += count;
  }
}

}  // namespace

Raster decode_tga(const PictureFile& file) {
  constexpr std::uint64_t kTgaHeaderBytes = 18;
  constexpr std::uint32_t kMapped = 1, kGrey = 3, kPacked = 8, kAlphaBits = 0x0F, kFromTheRight = 0x10;
  const std::span<const std::uint8_t> header = file.part(0, kTgaHeaderBytes);
  const std::uint32_t kind = header[2] & ~kPacked, colours = file.little_endian(5, 2);
  const bool is_mapped = kind == kMapped;
  if (kind < kMapped || kind > kGrey || header[1] != (is_mapped ? 1 : 0) || (is_mapped && colours == 0) ||
      header[16] == 0)
    file.refuse("an invalid header");
  if (is_mapped && file.little_endian(3, 2) != 0) file.refuse("its palette does not begin at 0");
  const std::uint32_t width = file.little_endian(12, 2), height = file.little_endian(14, 2);
  const std::uint64_t start =
      kTgaHeaderBytes + header[0] + (is_mapped ? std::uint64_t{colours} * ((header[7] + 7U) / 8) : 0);
  const std::uint64_t pixels = std::uint64_t{width} * height, pixel_bytes = (header[16] + 7U) / 8;
  if ((header[2] & kPacked) != 0) {
    check_tga_packets(file, start, pixels, pixel_bytes);
  } else {
    file.part(start, pixels * pixel_bytes);
  }
  const bool is_grey = kind == kGrey || (is_mapped ? header[7] : header[16]) == 8;
  Raster raster = file.raster(width, height, (is_grey ? 1 : 3) + ((header[17] & kAlphaBits) != 0 ? 1 : 0));
  decode_with_stb(file, raster);
  if ((header[17] & kFromTheRight) != 0) raster.orientation = 2;
  return raster;
}

}  // namespace gossamer
