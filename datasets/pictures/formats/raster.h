#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

namespace gossamer {

// A part of a picture, in pixels from its top left corner.
struct PixelBox {
  double left = 0, top = 0, width = 0, height = 0;
};

// Lets a decoder leave out the pixels and the detail that a crop does not need.
struct WantedRegion {
  std::function<PixelBox(int width, int height)> choose;  // returns the crop in the upright picture
  int least_extent = 0;   // the decoder shrinks no side of the crop below this
  bool may_skip = false;  // the decoder may skip pixels outside the crop, and so miss damage there
};

// Pixels row by row from the top, with their channels side by side.
struct Raster {
  int width = 0, height = 0;
  int channels = 0;      // 1: grey; 3: RGB; 2 and 4: grey or RGB with alpha
  bool is_deep = false;  // samples have 16 bits, in the byte order of the machine
  std::vector<std::uint8_t> bytes{};

  // Decoders set the next members, and to_upright_and_opaque() applies them.
  int orientation = 1;  // as in EXIF and TIFF
  bool is_premultiplied = false;

  PixelBox box{};  // the crop within the upright picture; empty: the whole picture

  // What reading found or changed, for the log.
  bool has_more_frames = false;
  bool was_turned = false;
  bool was_transparent = false;
  bool vanished_on_white = false;  // the picture is blank on white: its content was only in the alpha channel

  std::size_t pixels() const { return static_cast<std::size_t>(width) * static_cast<std::size_t>(height); }
  std::size_t samples() const { return pixels() * static_cast<std::size_t>(channels); }
  std::size_t sample_bytes() const { return is_deep ? 2 : 1; }
  std::size_t pixel_bytes() const { return static_cast<std::size_t>(channels) * sample_bytes(); }
  std::size_t row_bytes() const { return static_cast<std::size_t>(width) * pixel_bytes(); }
  std::uint32_t white() const { return is_deep ? 65'535 : 255; }

  std::uint32_t at(std::size_t sample) const {
    if (!is_deep) return bytes[sample];
    std::uint16_t value = 0;
    std::memcpy(&value, &bytes[2 * sample], 2);
    return value;
  }
  void set(std::size_t sample, std::uint32_t value) {
    const auto word = static_cast<std::uint16_t>(value);
    if (is_deep) {
      std::memcpy(&bytes[2 * sample], &word, 2);
    } else {
      bytes[sample] = static_cast<std::uint8_t>(value);
    }
  }
};

// Returns a raster whose samples are all 0.
Raster blank_raster(int width, int height, int channels, bool is_deep);

// Returns the raster upright, blended onto white (1 or 3 channels), and in 8 bits if that is lossless.
Raster to_upright_and_opaque(Raster raster);
// Converts a raster of 1 or 3 channels to grey.
Raster to_grey(const Raster& raster);
// Writes `channels` planes of values from 0 to 1. Requires a raster with as many channels, or with one.
void write_float_planes(const Raster& raster, int channels, float* floats);

inline constexpr int kMostPictureExtent = 1 << 14;

// Decode a picture as a viewer shows it; the content decides the format. Both throw FileError, with the
// file's name, if the format is unsupported, or the picture is damaged, truncated or too large.
Raster read_picture(const std::filesystem::path& file, const WantedRegion* part = nullptr);
Raster decode_picture(std::string_view name, std::span<const std::uint8_t> bytes,
                      int most_extent = kMostPictureExtent, const WantedRegion* part = nullptr);

bool has_picture_ending(const std::filesystem::path& file);
// Returns whether the extension or the first bytes are a picture's, even of an unsupported format.
bool is_picture_file(const std::filesystem::path& file);

}  // namespace gossamer
