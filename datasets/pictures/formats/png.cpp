// PNG, by libpng.
#include <png.h>

#include <array>
#include <bit>
#include <cstdio>
#include <new>

#include "datasets/pictures/formats/formats.h"

namespace gossamer {
namespace {

class PngDecoder {
 public:
  explicit PngDecoder(const PictureFile& file) : file_(file), unread_(file.bytes) {}
  ~PngDecoder() { png_destroy_read_struct(&png_, &info_, nullptr); }
  PngDecoder(const PngDecoder&) = delete;
  PngDecoder& operator=(const PngDecoder&) = delete;

  Raster decode() {
    png_ = png_create_read_struct(PNG_LIBPNG_VER_STRING, this, on_error, [](png_structp, png_const_charp) {});
    info_ = png_create_info_struct(png_);
    if (info_ == nullptr) throw std::bad_alloc();
    png_set_read_fn(png_, this, on_read);
    call_libpng([&] { png_read_info(png_, info_); });
    const std::int64_t width = png_get_image_width(png_, info_), height = png_get_image_height(png_, info_);
    file_.check_extents(width, height);
    constexpr std::size_t kBestDeflateRatio = 1032;
    file_.part(0, png_get_rowbytes(png_, info_) * static_cast<std::size_t>(height) / kBestDeflateRatio);
    call_libpng([&] {
      png_set_expand(png_);  // expands palettes, depths below 8 bits, and a transparent colour
      if (std::endian::native == std::endian::little) png_set_swap(png_);
      png_set_interlace_handling(png_);
      png_read_update_info(png_, info_);
    });
    Raster raster =
        file_.raster(width, height, png_get_channels(png_, info_), png_get_bit_depth(png_, info_) == 16);
    std::vector<png_bytep> rows(static_cast<std::size_t>(height));
    for (std::size_t y = 0; y < rows.size(); ++y) rows[y] = &raster.bytes[y * raster.row_bytes()];
    call_libpng([&] {
      png_read_image(png_, rows.data());
      png_read_end(png_, info_);
    });
    png_uint_32 size = 0;
    png_bytep exif = nullptr;
    if (png_get_eXIf_1(png_, info_, &size, &exif) != 0) raster.orientation = exif_orientation({exif, size});
    raster.has_more_frames = is_animated_;
    return raster;
  }

 private:
  void call_libpng(const std::function<void()>& calls) {
    if (runs_without_longjmp(way_out_, calls)) return;
    if (is_cut_) file_.refuse_as_truncated();
    file_.refuse(reason_.data());
  }

  [[noreturn]] static void on_error(png_structp png, png_const_charp reason) {
    auto& self = *static_cast<PngDecoder*>(png_get_error_ptr(png));
    std::snprintf(self.reason_.data(), self.reason_.size(), "%s", reason);
    std::longjmp(self.way_out_, 1);
  }

  static void on_read(png_structp png, png_bytep into, std::size_t count) {
    auto& self = *static_cast<PngDecoder*>(png_get_io_ptr(png));
    self.is_cut_ = count > self.unread_.size();
    if (self.is_cut_) png_error(png, "");
    std::memcpy(into, self.unread_.data(), count);
    self.unread_ = self.unread_.subspan(count);
    constexpr png_uint_32 kAnimationChunk = 0x6163544C;  // acTL
    self.is_animated_ |= png_get_io_chunk_type(png) == kAnimationChunk;
  }

  const PictureFile& file_;
  std::span<const std::uint8_t> unread_;
  png_structp png_ = nullptr;
  png_infop info_ = nullptr;
  std::jmp_buf way_out_{};
  std::array<char, 256> reason_{};
  bool is_cut_ = false;
  bool is_animated_ = false;
};

}  // namespace

Raster decode_png(const PictureFile& file) { return PngDecoder(file).decode(); }

}  // namespace gossamer
