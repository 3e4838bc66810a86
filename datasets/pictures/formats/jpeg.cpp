// JPEG, by libjpeg-turbo.
#include <algorithm>
#include <array>
#include <cstdio>

#include "datasets/pictures/formats/formats.h"

// libjpeg's headers need FILE and size_t, and must come in this order.
// clang-format off
#include <jpeglib.h>
#include <jerror.h>
// clang-format on

namespace gossamer {
namespace {

// Converts CMYK to RGB. JPEG files store the inks inverted: 255 is no ink.
void cmyk_to_rgb(Raster& raster) {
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
    call_libjpeg([&] {
      jpeg_create_decompress(&jpeg_);
      jpeg_.progress = &progress_;
      jpeg_mem_src(&jpeg_, file_.bytes.data(), file_.bytes.size());
      jpeg_save_markers(&jpeg_, JPEG_APP0 + 1, 0xFFFF);
      jpeg_read_header(&jpeg_, TRUE);
    });
    if (jpeg_.out_color_space == JCS_UNKNOWN)
      file_.refuse(std::to_string(jpeg_.num_components) + " channels; expected grey, colour or CMYK");
    file_.check_fits_in_memory(jpeg_.image_width, jpeg_.image_height, jpeg_.num_components);
    int orientation = 1;
    for (auto* marker = jpeg_.marker_list; marker != nullptr && orientation == 1; marker = marker->next)
      orientation = exif_orientation({marker->data, marker->data_length});
    PixelBox box = file_.wanted != nullptr ? shrink_for_crop(orientation) : PixelBox{};
    call_libjpeg([&] { jpeg_start_decompress(&jpeg_); });
    const bool has_end = std::ranges::equal(file_.bytes.last(2), std::array{0xFF, JPEG_EOI});
    const bool skips =
        file_.wanted != nullptr && file_.wanted->may_skip && orientation == 1 && has_end && can_skip_pixels();
    const JDIMENSION rows = skips ? skip_to_box(box) : jpeg_.output_height;
    Raster raster = blank_raster(static_cast<int>(jpeg_.output_width), static_cast<int>(rows),
                                 jpeg_.num_components, false);
    raster.orientation = orientation;
    raster.box = box;
    call_libjpeg([&] {
      for (JDIMENSION y = 0; y < rows; ++y) {
        JSAMPROW row = &raster.bytes[y * raster.row_bytes()];
        jpeg_read_scanlines(&jpeg_, &row, 1);
      }
      if (!skips) jpeg_finish_decompress(&jpeg_);
    });
    if (raster.channels == 4) cmyk_to_rgb(raster);
    return raster;
  }

 private:
  // Makes the decoder shrink for the crop, by 2, 4 or 8: libjpeg-turbo has no vector code for other factors.
  PixelBox shrink_for_crop(int orientation) {
    auto width = static_cast<int>(jpeg_.image_width), height = static_cast<int>(jpeg_.image_height);
    if (orientation >= 5 && orientation <= 8) std::swap(width, height);
    PixelBox box = file_.wanted->choose(width, height);
    while (jpeg_.scale_denom < 8 * jpeg_.scale_num &&
           std::min(box.width, box.height) >= 2 * file_.wanted->least_extent) {
      jpeg_.scale_denom *= 2;
      box = {box.left / 2, box.top / 2, box.width / 2, box.height / 2};
    }
    return box;
  }

  // libjpeg-turbo before 3.0 returns uninitialized pixels if it scales and skips with 4 x 2 or 2 x 4
  // subsampling.
  bool can_skip_pixels() const {
    return jpeg_.scale_denom == jpeg_.scale_num || jpeg_.max_h_samp_factor * jpeg_.max_v_samp_factor < 8;
  }

  // Skips the pixels before the box, makes the box relative to the rest, and returns the rows to read. The
  // margin is for a bilinear filter, and for the colours at the edge.
  JDIMENSION skip_to_box(PixelBox& box) {
    const double margin = 3 + std::max(box.width, box.height) / file_.wanted->least_extent;
    const auto within = [](double at, JDIMENSION end) {
      return static_cast<JDIMENSION>(std::clamp<double>(at, 0, end));
    };
    JDIMENSION left = within(box.left - margin, jpeg_.output_width);
    JDIMENSION columns = within(box.left + box.width + margin, jpeg_.output_width) - left;
    const JDIMENSION top = within(box.top - margin, jpeg_.output_height);
    const JDIMENSION rows = within(box.top + box.height + margin, jpeg_.output_height) - top;
    call_libjpeg([&] {
      jpeg_crop_scanline(&jpeg_, &left, &columns);  // moves `left` to the edge of a block
      jpeg_skip_scanlines(&jpeg_, top);
    });
    box.left -= left;
    box.top -= top;
    return rows;
  }

  void call_libjpeg(const std::function<void()>& calls) {
    if (runs_without_longjmp(way_out_, calls)) return;
    if (errors_.msg_code == JWRN_JPEG_EOF) file_.refuse_as_truncated();
    if (errors_.msg_code == JERR_OUT_OF_MEMORY) throw std::bad_alloc();
    file_.refuse(reason_.data());
  }

  [[noreturn]] static void on_error(j_common_ptr jpeg) {
    auto& self = *static_cast<JpegDecoder*>(jpeg->client_data);
    jpeg->err->format_message(jpeg, self.reason_.data());
    std::longjmp(self.way_out_, 1);
  }

  // Turns warnings into errors, except harmless ones: libjpeg only warns of damage, and makes up pixels.
  static void on_message(j_common_ptr jpeg, int level) {
    const int code = jpeg->err->msg_code;
    const bool is_harmless = code == JWRN_ADOBE_XFORM || code == JWRN_EXTRANEOUS_DATA ||
                             code == JWRN_JFIF_MAJOR || code == JWRN_NOT_SEQUENTIAL;
    if (level < 0 && !is_harmless) on_error(jpeg);
  }

  // Limits the number of scans: encoders write about ten, and a small file with thousands takes minutes.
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
