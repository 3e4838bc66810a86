// EXIF data is a small TIFF file, whose first directory has the orientation.
#include "datasets/pictures/formats/formats.h"

namespace gossamer {

int exif_orientation(std::span<const std::uint8_t> exif) {
  constexpr std::string_view kPrefix("Exif\0\0", 6);
  std::string_view tiff(reinterpret_cast<const char*>(exif.data()), exif.size());
  if (tiff.starts_with(kPrefix)) tiff.remove_prefix(kPrefix.size());
  const bool is_big_endian = tiff.starts_with("MM");
  if (!is_big_endian && !tiff.starts_with("II")) return 1;
  // Reads an integer of `count` bytes; 0 beyond the end.
  const auto field = [&](std::uint64_t at, std::size_t count) {
    std::uint64_t value = 0;
    for (std::size_t i = 0; at + count <= tiff.size() && i < count; ++i)
      value = value << 8U | static_cast<unsigned char>(tiff[at + (is_big_endian ? i : count - 1 - i)]);
    return value;
  };
  constexpr std::uint64_t kOrientationTag = 0x112, kEntryBytes = 12, kLongType = 4;
  const std::uint64_t directory = field(4, 4), entries = field(directory, 2);
  for (std::uint64_t i = 0; i < entries; ++i) {
    const std::uint64_t entry = directory + 2 + i * kEntryBytes;
    if (field(entry, 2) != kOrientationTag) continue;
    const std::uint64_t orientation = field(entry + 8, field(entry + 2, 2) == kLongType ? 4 : 2);
    return orientation >= 1 && orientation <= 8 ? static_cast<int>(orientation) : 1;
  }
  return 1;
}

}  // namespace gossamer
