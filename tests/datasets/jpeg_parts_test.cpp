// A part of a JPEG has the pixels that it has in the whole picture.
#include <gtest/gtest.h>

#include <cstdio>
#include <vector>

#include "datasets/pictures/formats/raster.h"

// It needs FILE and size_t.
// clang-format off
#include <jpeglib.h>
// clang-format on

namespace gossamer {
namespace {

constexpr int kJpegSide = 320;

std::vector<std::uint8_t> subsampled_jpeg(int across, int down) {
  jpeg_error_mgr errors{};
  jpeg_compress_struct writer{};
  writer.err = jpeg_std_error(&errors);
  jpeg_create_compress(&writer);
  std::vector<std::uint8_t> file(std::size_t{1} << 20U), pixels(std::size_t{3} * kJpegSide);
  std::uint8_t *begin = file.data(), *row = pixels.data();
  unsigned long length = file.size();
  jpeg_mem_dest(&writer, &begin, &length);
  writer.image_width = writer.image_height = kJpegSide;
  writer.input_components = 3;
  writer.in_color_space = JCS_RGB;
  jpeg_set_defaults(&writer);
  writer.comp_info->h_samp_factor = across;
  writer.comp_info->v_samp_factor = down;
  jpeg_start_compress(&writer, TRUE);
  for (std::size_t y = 0; y < kJpegSide; ++y) {
    for (std::size_t i = 0; i < pixels.size(); ++i)
      pixels[i] = static_cast<std::uint8_t>(i % 3 == 0 ? i / 4 : y / (1 + i % 3));
    jpeg_write_scanlines(&writer, &row, 1);
  }
  jpeg_finish_compress(&writer);
  jpeg_destroy_compress(&writer);
  file.resize(length);
  return file;
}

std::vector<std::uint8_t> pixels_of_part(const std::vector<std::uint8_t>& file, int least_extent,
                                         bool may_skip) {
  const WantedRegion part{[](int, int) { return PixelBox{136, 104, 128, 128}; }, least_extent, may_skip};
  const Raster raster = decode_picture("x.jpg", file, kMostPictureExtent, &part);
  const auto [left, top, width, height] = raster.box;
  std::vector<std::uint8_t> pixels;
  for (auto y = static_cast<std::size_t>(top); y < static_cast<std::size_t>(top + height); ++y) {
    const std::uint8_t* const first =
        &raster.bytes[y * raster.row_bytes() + 3 * static_cast<std::size_t>(left)];
    pixels.insert(pixels.end(), first, first + 3 * static_cast<std::size_t>(width));
  }
  return pixels;
}

TEST(JpegParts, EqualTheWholeAtEverySubsamplingAndScale) {
  for (int across = 1; across <= 4; ++across) {
    for (int down = 1; down <= 4 && across * down <= 8; ++down) {
      const auto file = subsampled_jpeg(across, down);
      for (const int extent : {128, 64, 32, 16}) {
        const auto part = pixels_of_part(file, extent, true);
        EXPECT_EQ(part.size(), 3 * extent * extent);
        EXPECT_TRUE(part == pixels_of_part(file, extent, false))
            << across << " x " << down << " to " << extent;
      }
    }
  }
}

}  // namespace
}  // namespace gossamer
