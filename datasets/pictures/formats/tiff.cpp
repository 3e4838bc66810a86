// TIFF, by libtiff.
#include <tiffio.h>

#include <algorithm>
#include <array>
#include <cstdarg>
#include <cstdio>
#include <memory>
#include <new>

#include "core/system/input_memory.h"
#include "datasets/pictures/formats/formats.h"

namespace gossamer {
namespace {

// A file in memory, and the first fault that libtiff finds in it.
struct TiffSource {
  std::span<const std::uint8_t> bytes;
  std::uint64_t at = 0;
  bool is_cut = false;
  std::array<char, 256> fault{};

  static TiffSource& from_handle(void* handle) { return *static_cast<TiffSource*>(handle); }

  static tmsize_t read(thandle_t handle, void* into, tmsize_t wanted) {
    TiffSource& self = from_handle(handle);
    const auto rest = self.bytes.subspan(std::min<std::uint64_t>(self.at, self.bytes.size()));
    const tmsize_t count = std::clamp<tmsize_t>(wanted, 0, std::ssize(rest));
    std::copy_n(rest.begin(), count, static_cast<std::uint8_t*>(into));
    self.at += static_cast<std::uint64_t>(count);
    self.is_cut |= count < wanted;
    return count;
  }

  static toff_t seek(thandle_t handle, toff_t offset, int from) {
    TiffSource& self = from_handle(handle);
    return self.at = offset + (from == SEEK_CUR ? self.at : from == SEEK_END ? self.bytes.size() : 0);
  }

  [[gnu::format(printf, 4, 0)]] static int on_error(TIFF*, void* handle, const char*, const char* format,
                                                    va_list values) {
    TiffSource& self = from_handle(handle);
    if (self.fault.front() == '\0') std::vsnprintf(self.fault.data(), self.fault.size(), format, values);
    return 1;  // stops libtiff from printing the error
  }

  // Turns the warnings of the JPEG and fax codecs into errors: they only warn of damage, and make up pixels.
  [[gnu::format(printf, 4, 0)]] static int on_warning(TIFF* tiff, void* handle, const char* part,
                                                      const char* format, va_list values) {
    const std::string_view codec = part == nullptr ? "" : part;
    return codec == "JPEGLib" || codec.starts_with("Fax") ? on_error(tiff, handle, part, format, values) : 1;
  }
};

class TiffDecoder {
 public:
  explicit TiffDecoder(const PictureFile& file) : file_(file), source_{.bytes = file.bytes} {
    const std::unique_ptr<TIFFOpenOptions, void (*)(TIFFOpenOptions*)> options(TIFFOpenOptionsAlloc(),
                                                                               TIFFOpenOptionsFree);
    if (!options) throw std::bad_alloc();
    TIFFOpenOptionsSetMaxSingleMemAlloc(options.get(), most_block_bytes());
    TIFFOpenOptionsSetErrorHandlerExtR(options.get(), TiffSource::on_error, &source_);
    TIFFOpenOptionsSetWarningHandlerExtR(options.get(), TiffSource::on_warning, &source_);
    tiff_.reset(TIFFClientOpenExt(
        "TIFF", "rm", &source_, TiffSource::read, [](thandle_t, void*, tmsize_t) -> tmsize_t { return 0; },
        TiffSource::seek, [](thandle_t) { return 0; },
        [](thandle_t handle) -> toff_t { return TiffSource::from_handle(handle).bytes.size(); }, nullptr,
        nullptr, options.get()));
    if (!tiff_ || source_.is_cut) refuse();
    source_.fault.front() = '\0';  // faults in optional tags do not count
  }

  Raster decode() {
    if (is_preview()) file_.refuse("its first page is a preview, as in the raw files of cameras");
    const auto bits = read_tag<std::uint16_t>(TIFFTAG_BITSPERSAMPLE);
    const auto sample_format = read_tag<std::uint16_t>(TIFFTAG_SAMPLEFORMAT);
    if (bits > 16 || (sample_format != SAMPLEFORMAT_UINT && sample_format != SAMPLEFORMAT_VOID))
      file_.refuse(
          "signed, floating-point or 32-bit values, which have no white; data.dataset = npy takes them");
    const auto model = read_tag<std::uint16_t>(TIFFTAG_PHOTOMETRIC);
    const bool is_grey = model == PHOTOMETRIC_MINISBLACK || model == PHOTOMETRIC_MINISWHITE;
    Raster raster = (is_grey || model == PHOTOMETRIC_RGB) && (bits == 8 || bits == 16)
                        ? read_samples(is_grey ? 1 : 3, bits == 16)
                        : read_via_rgba(is_grey);
    if (source_.fault.front() != '\0') refuse();
    raster.orientation = read_tag<std::uint16_t>(TIFFTAG_ORIENTATION);
    raster.has_more_frames = TIFFReadDirectory(tiff_.get()) != 0 && !is_preview();
    return raster;
  }

 private:
  [[noreturn]] void refuse() const {
    if (source_.is_cut) file_.refuse_as_truncated();
    file_.refuse(source_.fault.front() == '\0' ? "it is damaged" : source_.fault.data());
  }

  // Returns the size of the largest allowed picture as one strip, with four channels of 16 bits.
  tmsize_t most_block_bytes() const { return tmsize_t{8} * file_.most_extent * file_.most_extent; }

  template <class Value>
  Value read_tag(std::uint32_t tag) const {
    Value value = 0;
    TIFFGetFieldDefaulted(tiff_.get(), tag, &value);
    return value;
  }

  bool is_preview() const {
    return (read_tag<std::uint32_t>(TIFFTAG_SUBFILETYPE) & FILETYPE_REDUCEDIMAGE) != 0;
  }

  // Returns the meaning (EXTRASAMPLE_*) of the first sample after the colours.
  std::uint16_t extra_sample_kind() const {
    std::uint16_t count = 0;
    std::uint16_t* kinds = nullptr;
    TIFFGetFieldDefaulted(tiff_.get(), TIFFTAG_EXTRASAMPLES, &count, &kinds);
    return count > 0 ? kinds[0] : static_cast<std::uint16_t>(EXTRASAMPLE_UNSPECIFIED);
  }

  Raster make_raster(int channels, bool is_deep) const {
    return file_.raster(read_tag<std::uint32_t>(TIFFTAG_IMAGEWIDTH),
                        read_tag<std::uint32_t>(TIFFTAG_IMAGELENGTH), channels, is_deep);
  }

  // Reads grey or RGB samples directly, at their full depth.
  Raster read_samples(int colours, bool is_deep) {
    const int stored = read_tag<std::uint16_t>(TIFFTAG_SAMPLESPERPIXEL);
    const bool has_alpha = stored == colours + 1 && extra_sample_kind() != EXTRASAMPLE_UNSPECIFIED;
    const bool has_padding = colours == 3 && stored == 4;
    if (stored != colours && !has_alpha && !has_padding)
      file_.refuse(std::to_string(stored) +
                   " channels that are neither grey nor colour; data.dataset = npy takes them");
    Raster raster = make_raster(colours + (has_alpha ? 1 : 0), is_deep);
    raster.is_premultiplied = extra_sample_kind() == EXTRASAMPLE_ASSOCALPHA;
    if (read_tag<std::uint16_t>(TIFFTAG_PLANARCONFIG) == PLANARCONFIG_SEPARATE) {
      for (int plane = 0; plane < raster.channels; ++plane)
        read_plane(raster, static_cast<std::uint16_t>(plane), 1);
    } else {
      read_plane(raster, 0, static_cast<std::size_t>(stored));
    }
    if (read_tag<std::uint16_t>(TIFFTAG_PHOTOMETRIC) == PHOTOMETRIC_MINISWHITE) {
      for (std::size_t i = 0; i < raster.samples(); i += static_cast<std::size_t>(raster.channels))
        raster.set(i, raster.white() - raster.at(i));
    }
    return raster;
  }

  // Reads one plane of `stored` samples per pixel. A strip is read as a tile of the picture's width.
  void read_plane(Raster& raster, std::uint16_t plane, std::size_t stored) {
    TIFF* const tiff = tiff_.get();
    const bool has_tiles = TIFFIsTiled(tiff) != 0;
    const auto width = static_cast<std::uint32_t>(raster.width),
               height = static_cast<std::uint32_t>(raster.height);
    const std::uint32_t across = has_tiles ? read_tag<std::uint32_t>(TIFFTAG_TILEWIDTH) : width;
    const std::uint32_t down = has_tiles ? read_tag<std::uint32_t>(TIFFTAG_TILELENGTH)
                                         : std::min(read_tag<std::uint32_t>(TIFFTAG_ROWSPERSTRIP), height);
    file_.check_extents(across, down);
    const std::size_t step = stored * raster.sample_bytes(), kept = std::min(step, raster.pixel_bytes());
    require_memory(file_.name, step * across * down);
    std::vector<std::uint8_t> block(step * across * down);
    for (std::uint32_t top = 0; top < height; top += down) {
      const std::size_t rows = std::min(down, height - top);
      for (std::uint32_t left = 0; left < width; left += across) {
        const tmsize_t size = has_tiles
                                  ? TIFFReadEncodedTile(tiff, TIFFComputeTile(tiff, left, top, 0, plane),
                                                        block.data(), std::ssize(block))
                                  : TIFFReadEncodedStrip(tiff, TIFFComputeStrip(tiff, top, plane),
                                                         block.data(), std::ssize(block));
        if (size < static_cast<tmsize_t>(step * across * rows)) refuse();
        const std::size_t columns = std::min(across, width - left);
        for (std::size_t y = 0; y < rows; ++y) {
          std::uint8_t* const row =
              &raster.bytes[(top + y) * raster.row_bytes() + left * raster.pixel_bytes() +
                            plane * raster.sample_bytes()];
          for (std::size_t x = 0; x < columns; ++x)
            std::memcpy(row + x * raster.pixel_bytes(), &block[(y * across + x) * step], kept);
        }
      }
    }
  }

  // Reads palettes, depths below 8 bits, CMYK, YCbCr and Lab through libtiff's conversion to 8 bits.
  Raster read_via_rgba(bool is_grey) {
    std::array<char, 1024> reason{};
    if (TIFFRGBAImageOK(tiff_.get(), reason.data()) == 0) file_.refuse(reason.data());
    Raster raster = make_raster(4, false);
    std::vector<std::uint32_t> pixels(raster.pixels());
    // Requests the file's own orientation, so that nothing is turned: libtiff would only mirror.
    if (TIFFReadRGBAImageOriented(tiff_.get(), static_cast<std::uint32_t>(raster.width),
                                  static_cast<std::uint32_t>(raster.height), pixels.data(),
                                  read_tag<std::uint16_t>(TIFFTAG_ORIENTATION), 1) == 0)
      refuse();
    raster.channels = is_grey ? 1 : 4;
    raster.is_premultiplied = true;
    raster.bytes.resize(raster.samples());
    const std::size_t channels = raster.pixel_bytes();
    for (std::size_t i = 0; i < pixels.size(); ++i) {
      for (std::size_t c = 0; c < channels; ++c) raster.set(i * channels + c, pixels[i] >> (8 * c) & 0xFFU);
    }
    return raster;
  }

  const PictureFile& file_;
  TiffSource source_;
  std::unique_ptr<TIFF, void (*)(TIFF*)> tiff_{nullptr, TIFFClose};
};

}  // namespace

Raster decode_tiff(const PictureFile& file) { return TiffDecoder(file).decode(); }

}  // namespace gossamer
