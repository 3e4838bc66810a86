#include "datasets/pictures/formats/stb.h"

#ifdef GOSSAMER_HAVE_STB
#include <stb_image.h>
#include <stb_image_resize.h>
#endif

#include <algorithm>
#include <memory>
#include <new>

#include "core/error.h"

namespace gossamer {

#ifdef GOSSAMER_HAVE_STB

bool has_stb() { return true; }

void decode_with_stb(const PictureFile& file, Raster& raster) {
  int width = 0, height = 0, stored_channels = 0;
  const std::unique_ptr<stbi_uc, void (*)(void*)> pixels(
      stbi_load_from_memory(file.bytes.data(), static_cast<int>(file.bytes.size()), &width, &height,
                            &stored_channels, raster.channels),
      stbi_image_free);
  if (!pixels) file.refuse(stbi_failure_reason() == nullptr ? "it is damaged" : stbi_failure_reason());
  if (width != raster.width || height != raster.height) file.refuse("an invalid header");
  std::copy_n(pixels.get(), raster.bytes.size(), raster.bytes.begin());
}

void scale_with_stb(const Raster& raster, Raster& scaled) {
  if (stbir_resize(raster.bytes.data(), raster.width, raster.height, 0, scaled.bytes.data(), scaled.width,
                   scaled.height, 0, raster.is_deep ? STBIR_TYPE_UINT16 : STBIR_TYPE_UINT8, raster.channels,
                   STBIR_ALPHA_CHANNEL_NONE, 0, STBIR_EDGE_CLAMP, STBIR_EDGE_CLAMP, STBIR_FILTER_DEFAULT,
                   STBIR_FILTER_DEFAULT, STBIR_COLORSPACE_LINEAR, nullptr) == 0)
    throw std::bad_alloc();
}

#else

bool has_stb() { return false; }

void decode_with_stb(const PictureFile& file, Raster& /*raster*/) {
  file.refuse("this program was built without stb; convert the file to PNG");
}

void scale_with_stb(const Raster& /*raster*/, Raster& /*scaled*/) {
  throw ConfigError(
      "data.pictures.scaler = stb: this program was built without stb, and a run keeps its scaler; "
      "use a build that has it, or begin a new run with data.pictures.scaler = fast, in a fleet at its "
      "server");
}

#endif

}  // namespace gossamer
