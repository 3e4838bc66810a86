// WebP, by libwebp.
#include <webp/decode.h>

#include "datasets/pictures/formats/formats.h"

namespace gossamer {
namespace {

// Returns the orientation in the EXIF chunk. A chunk is four letters, a size, and content padded to even.
int webp_orientation(const PictureFile& file, std::uint64_t end) {
  constexpr std::uint64_t kFirstChunk = 12, kChunkHeader = 8;
  for (std::uint64_t at = kFirstChunk; at + kChunkHeader <= end;) {
    const std::uint64_t size = file.little_endian(at + 4, 4);
    if (std::memcmp(&file.bytes[at], "EXIF", 4) == 0)
      return exif_orientation(file.part(at + kChunkHeader, size));
    at += kChunkHeader + size + size % 2;
  }
  return 1;
}

}  // namespace

Raster decode_webp(const PictureFile& file) {
  const std::span<const std::uint8_t> whole = file.part(0, std::uint64_t{file.little_endian(4, 4)} + 8);
  WebPBitstreamFeatures features{};
  if (WebPGetFeatures(whole.data(), whole.size(), &features) != VP8_STATUS_OK)
    file.refuse("an invalid header");
  if (features.has_animation != 0) file.refuse("an animation; expected a single image");
  Raster raster = file.raster(features.width, features.height, features.has_alpha != 0 ? 4 : 3);
  const auto decode = features.has_alpha != 0 ? WebPDecodeRGBAInto : WebPDecodeRGBInto;
  if (decode(whole.data(), whole.size(), raster.bytes.data(), raster.bytes.size(),
             static_cast<int>(raster.row_bytes())) == nullptr)
    file.refuse("it is damaged");
  raster.orientation = webp_orientation(file, whole.size());
  return raster;
}

}  // namespace gossamer
