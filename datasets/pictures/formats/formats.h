#pragma once

#include <csetjmp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "datasets/pictures/formats/raster.h"

namespace gossamer {

// The input of a picture decoder. All methods throw FileError with the file's name.
struct PictureFile {
  std::string_view name;
  std::string_view format;
  std::span<const std::uint8_t> bytes;
  int most_extent = kMostPictureExtent;
  const WantedRegion* wanted = nullptr;  // optional crop; a decoder that uses it sets Raster::box

  [[noreturn]] void refuse(std::string_view reason) const;
  [[noreturn]] void refuse_as_truncated() const;

  // Returns `count` bytes from `offset` on. Throws if the file is too short.
  std::span<const std::uint8_t> part(std::uint64_t offset, std::uint64_t count) const;
  std::uint32_t little_endian(std::uint64_t offset, std::size_t count) const;

  void check_extents(std::int64_t width, std::int64_t height) const;
  // Throws if the extents are invalid, or if decoding would not fit into memory.
  void check_fits_in_memory(std::int64_t width, std::int64_t height, int channels,
                            bool is_deep = false) const;
  // Allocates a raster, after check_fits_in_memory().
  Raster raster(std::int64_t width, std::int64_t height, int channels, bool is_deep = false) const;
};

// Each decoder returns the file's first frame as it is stored, without applying its orientation.
Raster decode_bmp(const PictureFile& file);
Raster decode_gif(const PictureFile& file);
Raster decode_jpeg(const PictureFile& file);
Raster decode_png(const PictureFile& file);
Raster decode_pnm(const PictureFile& file);
Raster decode_tga(const PictureFile& file);
Raster decode_tiff(const PictureFile& file);
Raster decode_webp(const PictureFile& file);

// Returns the orientation in a block of EXIF data; 1 if it has none, or is damaged.
int exif_orientation(std::span<const std::uint8_t> exif);

// Runs calls into a C library whose error handler jumps to `way_out`, and returns false if it did. `calls`
// must hold no object with a destructor while the library runs.
bool runs_without_longjmp(std::jmp_buf& way_out, const std::function<void()>& calls);

}  // namespace gossamer
