// JPEG, by libjpeg.
#include <array>
#include <cstdio>

#include "client/datasets/pictures/formats/formats.h"

// They need FILE and size_t, and the second needs the first.
// clang-format off
#include <jpeglib.h>
#include <jerror.h>
// clang-format on

namespace gossamer {
namespace {

// JPEG files store the inks inverted: 255 is no ink.
void inks_to_colours(Raster& raster) {
  const std::size_t pixels = raster.pixels();
  for (std::size_t pixel = 0; pixel < pixels; ++pixel) {
    const std::uint32_t light = raster.at(4 * pixel + 3);
    for (std::size_t i = 0; i < 3; ++i)
      raster.set(3 * pixel + i, (raster.at(4 * pixel + i) * light + 127) / 255);
  }
  raster.channels = 3;
  raster.bytes.resize(3 * pixels);
}

class JpegDecoder {
 public:
  explicit JpegDecoder(const PictureFile& file) : file_(file) {
    jpeg_.err = jpeg_std_error(&errors_);
    jpeg_.client_data = this;
    errors_.error_exit = on_error;
    errors_.emit_message = on_message;
    progress_.progress_monitor = on_progress;
  }
  ~JpegDecoder() { jpeg_destroy_decompress(&jpeg_); }
  JpegDecoder(const JpegDecoder&) = delete;
  JpegDecoder& operator=(const JpegDecoder&) = delete;

  Raster decode() {
    call([&] {
      jpeg_create_decompress(&jpeg_);
      jpeg_.progress = &progress_;
      jpeg_mem_src(&jpeg_, file_.bytes.data(), file_.bytes.size());
      jpeg_save_markers(&jpeg_, JPEG_APP0 + 1, 0xFFFF);
      jpeg_read_header(&jpeg_, TRUE);
    });
    if (jpeg_.out_color_space == JCS_UNKNOWN)
      file_.refuse(std::to_string(jpeg_.num_components) + " channels; expected grey, colour or CMYK");
    Raster raster = file_.raster(jpeg_.image_width, jpeg_.image_height, jpeg_.num_components);
    for (auto* marker = jpeg_.marker_list; marker != nullptr && raster.orientation == 1;
         marker = marker->next)
      raster.orientation = exif_orientation({marker->data, marker->data_length});
    call([&] {
      jpeg_start_decompress(&jpeg_);
      while (jpeg_.output_scanline < jpeg_.output_height) {
        JSAMPROW row = &raster.bytes[jpeg_.output_scanline * raster.row_bytes()];
        jpeg_read_scanlines(&jpeg_, &row, 1);
      }
      jpeg_finish_decompress(&jpeg_);
    });
    if (raster.channels == 4) inks_to_colours(raster);
    return raster;
  }

 private:
  void call(const std::function<void()>& calls) {
    if (ends_without_jump(way_out_, calls)) return;
    if (errors_.msg_code == JWRN_JPEG_EOF) file_.refuse_as_cut();
    if (errors_.msg_code == JERR_OUT_OF_MEMORY) throw std::bad_alloc();
    file_.refuse(reason_.data());
  }

  [[noreturn]] static void on_error(j_common_ptr jpeg) {
    auto& self = *static_cast<JpegDecoder*>(jpeg->client_data);
    jpeg->err->format_message(jpeg, self.reason_.data());
    std::longjmp(self.way_out_, 1);
  }

  // libjpeg only warns of damage, and makes up the pixels. These few warnings are of whole pictures.
  static void on_message(j_common_ptr jpeg, int level) {
    const int code = jpeg->err->msg_code;
    const bool is_harmless = code == JWRN_ADOBE_XFORM || code == JWRN_EXTRANEOUS_DATA ||
                             code == JWRN_JFIF_MAJOR || code == JWRN_NOT_SEQUENTIAL;
    if (level < 0 && !is_harmless) on_error(jpeg);
  }

  // Encoders write about ten scans. A small file with thousands takes minutes.
  static void on_progress(j_common_ptr jpeg) {
    constexpr int kMostScans = 500;
    auto& self = *static_cast<JpegDecoder*>(jpeg->client_data);
    if (self.jpeg_.input_scan_number <= kMostScans) return;
    std::snprintf(self.reason_.data(), self.reason_.size(), "more than %d scans", kMostScans);
    std::longjmp(self.way_out_, 1);
  }

  const PictureFile& file_;
  jpeg_decompress_struct jpeg_{};
  jpeg_error_mgr errors_{};
  jpeg_progress_mgr progress_{};
  std::jmp_buf way_out_{};
  std::array<char, JMSG_LENGTH_MAX> reason_{};
};

}  // namespace

Raster decode_jpeg(const PictureFile& file) { return JpegDecoder(file).decode(); }

}  // namespace gossamer
