// BMP of Windows and OS/2. stb_image checks neither the file's length nor the indices into its palette.
#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>

#include "datasets/pictures/formats/formats.h"

namespace gossamer {
namespace {

constexpr std::uint32_t kBmpFileHeader = 14, kBmpOldHeader = 12, kBmpInfoHeader = 40, kBmpAlphaHeader = 56;
constexpr std::uint32_t kBmpPlain = 0, kBmpRunsOf8 = 1, kBmpRunsOf4 = 2, kBmpMasks = 3, kBmpAlphaMasks = 6;

// Returns the bits of `pixel` that `mask` selects, repeated or cut to eight.
std::uint32_t masked_sample(std::uint32_t pixel, std::uint32_t mask) {
  if (mask == 0) return 0;
  const std::uint64_t value = (pixel & mask) >> std::countr_zero(mask);
  const int bits = std::popcount(mask);
  std::uint64_t repeated = 0;
  int length = 0;
  for (; length < 8; length += bits) repeated = repeated << bits | value;
  return static_cast<std::uint32_t>(repeated >> (length - 8));
}

class BmpDecoder {
 public:
  explicit BmpDecoder(const PictureFile& file)
      : file_(file), start_(file.little_endian(10, 4)), header_(file.little_endian(kBmpFileHeader, 4)) {
    const bool is_old = header_ == kBmpOldHeader;
    if ((!is_old && header_ < kBmpInfoHeader) || start_ < kBmpFileHeader + header_)
      file.refuse("an invalid header");
    width_ = static_cast<std::int32_t>(file.little_endian(18, is_old ? 2 : 4));
    const std::int64_t height =
        static_cast<std::int32_t>(is_old ? file.little_endian(20, 2) : file.little_endian(22, 4));
    is_top_down_ = height < 0;
    height_ = std::abs(height);
    bits_ = file.little_endian(is_old ? 24 : 28, 2);
    if (!is_old) coding_ = file.little_endian(30, 4);
    file.check_extents(width_, height_);
  }

  Raster decode() {
    const bool is_plain = coding_ == kBmpPlain;
    const bool has_masks = coding_ == kBmpMasks || coding_ == kBmpAlphaMasks;
    if ((coding_ == kBmpRunsOf8 && bits_ == 8) || (coding_ == kBmpRunsOf4 && bits_ == 4)) {
      read_run_length_pixels();
    } else if (is_plain && (bits_ == 1 || bits_ == 2 || bits_ == 4 || bits_ == 8)) {
      read_palette_pixels();
    } else if ((is_plain && bits_ == 24) || ((is_plain || has_masks) && (bits_ == 16 || bits_ == 32))) {
      read_true_colour_pixels();
    } else {
      file_.refuse(std::to_string(bits_) + " bits per pixel with compression " + std::to_string(coding_) +
                   "; save it as PNG");
    }
    return std::move(raster_);
  }

 private:
  std::uint64_t row_start(std::int64_t y) const {
    return start_ + static_cast<std::uint64_t>(y * ((width_ * bits_ + 31) / 32 * 4));
  }

  // Checks that the file has all rows, the last perhaps without its padding, and allocates the raster.
  void check_rows_and_allocate(int channels) {
    file_.part(row_start(height_ - 1), static_cast<std::uint64_t>((width_ * bits_ + 7) / 8));
    raster_ = file_.raster(width_, height_, channels);
  }

  std::size_t sample_index_of_pixel(std::int64_t x, std::int64_t y) const {
    return static_cast<std::size_t>(((is_top_down_ ? y : height_ - 1 - y) * width_ + x) * raster_.channels);
  }

  std::uint32_t palette_index(std::uint64_t offset, std::int64_t x) const {
    const auto bit = static_cast<std::uint64_t>(x * bits_);
    return file_.little_endian(offset + bit / 8, 1) >> (8 - bits_ - bit % 8) & ((1U << bits_) - 1);
  }

  void set_pixel(std::int64_t x, std::int64_t y, std::uint64_t index) {
    if (x >= width_ || y >= height_) return;  // runs may cover a row's padding
    const std::uint64_t colour = kBmpFileHeader + header_ + index * (header_ == kBmpOldHeader ? 3 : 4);
    if (colour + 3 > start_) file_.refuse("a colour that its palette lacks");
    std::ranges::reverse_copy(file_.part(colour, 3), &raster_.bytes[sample_index_of_pixel(x, y)]);
  }

  void read_palette_pixels() {
    check_rows_and_allocate(3);
    for (std::int64_t y = 0; y < height_; ++y) {
      for (std::int64_t x = 0; x < width_; ++x) set_pixel(x, y, palette_index(row_start(y), x));
    }
  }

  // Decodes run lengths: pairs of count and index. A count of 0 precedes a command or a number of literals.
  void read_run_length_pixels() {
    constexpr std::uint32_t kEndOfRow = 0, kEndOfPicture = 1, kMove = 2;
    raster_ = file_.raster(width_, height_, 3);
    std::int64_t x = 0, y = 0;
    for (std::uint64_t at = start_; y < height_;) {
      const std::uint32_t count = file_.little_endian(at, 1), second = file_.little_endian(at + 1, 1);
      at += 2;
      if (count > 0) {
        for (std::uint32_t i = 0; i < count; ++i) set_pixel(x++, y, palette_index(at - 1, i % (8 / bits_)));
      } else if (second == kEndOfPicture) {
        return;
      } else if (second == kEndOfRow) {
        x = 0;
        ++y;
      } else if (second == kMove) {
        x += file_.little_endian(at++, 1);
        y += file_.little_endian(at++, 1);
      } else {
        for (std::uint32_t i = 0; i < second; ++i) set_pixel(x++, y, palette_index(at, i));
        at += (std::uint64_t{second} * bits_ + 15) / 16 * 2;
      }
    }
  }

  // Returns the bit masks of red, green, blue and alpha.
  std::array<std::uint32_t, 4> channel_masks() const {
    if (coding_ == kBmpPlain && bits_ == 16) return {0x7C00, 0x3E0, 0x1F, 0};
    if (coding_ == kBmpPlain) return {0xFF0000, 0xFF00, 0xFF, 0};
    const auto mask = [&](std::uint64_t i) {
      return file_.little_endian(kBmpFileHeader + kBmpInfoHeader + 4 * i, 4);
    };
    return {mask(0), mask(1), mask(2), header_ >= kBmpAlphaHeader || coding_ == kBmpAlphaMasks ? mask(3) : 0};
  }

  void read_true_colour_pixels() {
    const std::array<std::uint32_t, 4> mask = channel_masks();
    const std::size_t channels = mask[3] != 0 ? 4 : 3, size = bits_ / 8;
    check_rows_and_allocate(static_cast<int>(channels));
    std::uint32_t any_alpha = 0;
    for (std::int64_t y = 0; y < height_; ++y) {
      for (std::int64_t x = 0; x < width_; ++x) {
        const std::uint32_t pixel =
            file_.little_endian(row_start(y) + static_cast<std::uint64_t>(x) * size, size);
        for (std::size_t i = 0; i < channels; ++i)
          raster_.set(sample_index_of_pixel(x, y) + i, masked_sample(pixel, mask[i]));
        any_alpha |= pixel & mask[3];
      }
    }
    // Some programs declare an alpha channel and leave it 0: treat the picture as opaque.
    if (channels == 4 && any_alpha == 0) {
      for (std::size_t i = 3; i < raster_.bytes.size(); i += 4) raster_.bytes[i] = 255;
    }
  }

  const PictureFile& file_;
  std::uint64_t start_, header_;
  std::int64_t width_ = 0, height_ = 0;
  bool is_top_down_ = false;
  std::uint32_t bits_ = 0;
  std::uint32_t coding_ = kBmpPlain;
  Raster raster_;
};

}  // namespace

Raster decode_bmp(const PictureFile& file) { return BmpDecoder(file).decode(); }

}  // namespace gossamer
