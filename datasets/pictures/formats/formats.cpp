// The parts that decoders share.
#include "datasets/pictures/formats/formats.h"

#include "core/error.h"
#include "core/system/input_memory.h"

namespace gossamer {

void PictureFile::refuse(std::string_view reason) const {
  throw FileError(std::string(name) + ": cannot be read as " + std::string(format) + ": " +
                  std::string(reason));
}

void PictureFile::refuse_as_truncated() const {
  refuse("the file is cut short after " + std::to_string(bytes.size()) + " bytes");
}

std::span<const std::uint8_t> PictureFile::part(std::uint64_t offset, std::uint64_t count) const {
  if (offset > bytes.size() || count > bytes.size() - offset) refuse_as_truncated();
  return bytes.subspan(offset, count);
}

std::uint32_t PictureFile::little_endian(std::uint64_t offset, std::size_t count) const {
  const std::span<const std::uint8_t> digits = part(offset, count);
  std::uint32_t value = 0;
  for (std::size_t i = 0; i < count; ++i) value |= std::uint32_t{digits[i]} << (8 * i);
  return value;
}

void PictureFile::check_extents(std::int64_t width, std::int64_t height) const {
  if (width < 1 || height < 1 || width > most_extent || height > most_extent) {
    refuse(std::to_string(width) + " x " + std::to_string(height) + " pixels; expected 1 to " +
           std::to_string(most_extent) + " each way");
  }
}

void PictureFile::check_fits_in_memory(std::int64_t width, std::int64_t height, int channels,
                                       bool is_deep) const {
  check_extents(width, height);
  constexpr std::int64_t kCopies = 3;  // the raster, and up to two copies in a decoder
  require_memory(
      std::string(name) + ", of " + std::to_string(width) + " x " + std::to_string(height) + " pixels",
      static_cast<std::uint64_t>(kCopies * width * height * channels * (is_deep ? 2 : 1)));
}

Raster PictureFile::raster(std::int64_t width, std::int64_t height, int channels, bool is_deep) const {
  check_fits_in_memory(width, height, channels, is_deep);
  return blank_raster(static_cast<int>(width), static_cast<int>(height), channels, is_deep);
}

bool runs_without_longjmp(std::jmp_buf& way_out, const std::function<void()>& calls) {
  if (setjmp(way_out) != 0) return false;
  calls();
  return true;
}

}  // namespace gossamer
