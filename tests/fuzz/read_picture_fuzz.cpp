#include <cstddef>
#include <cstdint>

#include "client/datasets/pictures/formats/raster.h"
#include "core/error.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr int kMostExtent = 512;
  try {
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
