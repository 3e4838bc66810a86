#include <cstddef>
#include <cstdint>

#include "core/error.h"
#include "datasets/pictures/crops.h"
#include "datasets/pictures/fast_scaler.h"
#include "datasets/pictures/formats/raster.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr int kMostExtent = 512;
  const gossamer::WantedRegion part =
      size % 4 == 0 ? gossamer::centre_crop_region(2, 0.875)
                    : gossamer::random_crop_region(1 << (size % 5), {0.01, {size, gossamer::Purpose::test}});
  try {
    const gossamer::Raster around = gossamer::decode_picture("input.tga", {data, size}, kMostExtent, &part);
    gossamer::Raster crop = gossamer::blank_raster(3, 3, around.channels, around.is_deep);
    gossamer::scale_fast(around, crop, gossamer::ScaleFilter::bilinear);
    // Under this name, bytes without a signature are tried too.
    const gossamer::Raster raster = gossamer::decode_picture("input.tga", {data, size}, kMostExtent);
    const bool is_whole =
        raster.pixels() > 0 && raster.bytes.size() == raster.pixels() * raster.pixel_bytes();
    if (!is_whole || (raster.channels != 1 && raster.channels != 3)) __builtin_trap();
  } catch (const gossamer::FileError&) {
    return 0;  // refused, as most inputs should be
  }
  return 0;
}
