// Finds the format of a file.
#include <algorithm>
#include <array>
#include <cctype>
#include <fstream>
#include <optional>

#include "core/error.h"
#include "core/system/input_memory.h"
#include "datasets/files/data_file.h"
#include "datasets/pictures/formats/formats.h"

namespace gossamer {
namespace {

struct PictureFormat {
  std::string_view name;
  Raster (*decode)(const PictureFile&) = nullptr;  // null: the format is recognized but unsupported
};

constexpr std::size_t kSignatureBytes = 132;
constexpr std::string_view kFormatsRead = "expected PNG, JPEG, TIFF, WebP, BMP, GIF, PGM, PPM or TGA";

std::optional<PictureFormat> format_by_content(std::string_view start) {
  using namespace std::string_view_literals;
  const auto has = [&](std::size_t at, std::string_view signature) {
    return start.size() >= at && start.substr(at).starts_with(signature);
  };
  if (has(0, "\x89PNG")) return PictureFormat{"PNG", decode_png};
  if (has(0, "\xFF\xD8\xFF")) return PictureFormat{"JPEG", decode_jpeg};
  if (has(0, "GIF87a") || has(0, "GIF89a")) return PictureFormat{"GIF", decode_gif};
  if (has(0, "RIFF") && has(8, "WEBP")) return PictureFormat{"WebP", decode_webp};
  if (has(0, "BM") && has(15, "\0\0\0"sv)) return PictureFormat{"BMP", decode_bmp};
  if (has(128, "DICM")) return PictureFormat{"DICOM"};
  if (has(0, "II*\0"sv) || has(0, "MM\0*"sv) || has(0, "II+\0"sv) || has(0, "MM\0+"sv))
    return PictureFormat{"TIFF", decode_tiff};
  if (start.size() > 2 && start[0] == 'P' && start[1] >= '1' && start[1] <= '6') {
    const std::size_t next = start.find_first_not_of(" \t\r\n", 2);
    if (has(next, "#") ||
        (next > 2 && next < start.size() && std::isdigit(static_cast<unsigned char>(start[next])) != 0))
      return PictureFormat{"PGM or PPM", decode_pnm};
  }
  if (has(4, "ftyphei") || has(4, "ftypmif1")) return PictureFormat{"HEIF"};
  if (has(4, "ftypavi")) return PictureFormat{"AVIF"};
  if (has(4, "jP  ")) return PictureFormat{"JPEG 2000"};
  if (has(4, "JXL ")) return PictureFormat{"JPEG XL"};
  return std::nullopt;
}

}  // namespace

bool has_picture_ending(const std::filesystem::path& file) {
  constexpr auto kEndings = std::to_array<std::string_view>(
      {".png", ".jpg", ".jpeg", ".jfif", ".tif", ".tiff", ".webp", ".bmp",  ".gif", ".pbm",
       ".pgm", ".ppm", ".pnm",  ".tga",  ".dcm", ".heic", ".heif", ".avif", ".jp2", ".jxl"});
  return std::ranges::contains(kEndings, ending_of(file));
}

bool is_picture_file(const std::filesystem::path& file) {
  // Cameras' raw files are skipped: they begin as TIFF does, but mostly duplicate a photo beside them.
  constexpr auto kRawEndings = std::to_array<std::string_view>({".arw", ".cr2", ".dng", ".nef", ".pef"});
  if (has_picture_ending(file)) return true;
  std::error_code ignored;
  if (std::ranges::contains(kRawEndings, ending_of(file)) || !std::filesystem::is_regular_file(file, ignored))
    return false;
  std::array<char, kSignatureBytes> start{};
  std::ifstream in(file, std::ios::binary);
  in.read(start.data(), start.size());
  return format_by_content({start.data(), static_cast<std::size_t>(in.gcount())}).has_value();
}

Raster decode_picture(std::string_view name, std::span<const std::uint8_t> bytes, int most_extent,
                      const WantedRegion* part) {
  auto format = format_by_content(
      {reinterpret_cast<const char*>(bytes.data()), std::min(bytes.size(), kSignatureBytes)});
  if (!format && ending_of(name) == ".tga") format = PictureFormat{"TGA", decode_tga};  // it has no signature
  if (!format || format->decode == nullptr) {
    const std::string found = format          ? "the format " + std::string(format->name) + " is not read"
                              : bytes.empty() ? "an empty file"
                                              : "not a readable image";
    throw FileError(std::string(name) + ": " + found + "; " + std::string(kFormatsRead));
  }
  Raster raster = to_upright_and_opaque(format->decode({name, format->name, bytes, most_extent, part}));
  if (part != nullptr && raster.box.width == 0) raster.box = part->choose(raster.width, raster.height);
  return raster;
}

Raster read_picture(const std::filesystem::path& file, const WantedRegion* part) {
  constexpr std::uint64_t kMostPictureBytes = (std::uint64_t{1} << 31U) - 1;  // stb_image counts in int
  const std::string name = file.string();
  return within_memory(name, [&] {
    return decode_picture(name, read_data_file(file, kMostPictureBytes), kMostPictureExtent, part);
  });
}

}  // namespace gossamer
