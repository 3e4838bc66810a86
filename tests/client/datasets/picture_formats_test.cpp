// Damaged pictures. tests/integration/pictures_test.py compares the pixels of whole ones.
#include <gmock/gmock.h>

#include <filesystem>
#include <string>
#include <string_view>

#include "client/datasets/pictures/formats/raster.h"
#include "core/error.h"
#include "core/files.h"
#include "tests/support/folders.h"

namespace gossamer {
namespace {

Raster picture_in(std::string_view name, std::string_view content) {
  return decode_picture(name, {reinterpret_cast<const std::uint8_t*>(content.data()), content.size()});
}

std::string picture_refusal(std::string_view content) {
  try {
    picture_in("x.png", content);
  } catch (const FileError& error) {
    return error.what();
  }
  return "";
}

std::filesystem::path sample_pictures() { return source_folder() / "tests/fuzz/corpus/read_picture_fuzz"; }

// Some formats end with bytes that no pixel needs.
TEST(PictureFormats, AFileCutAnywhereIsRefusedOrHasAllItsPixels) {
  int files = 0;
  for (const auto& entry : std::filesystem::directory_iterator(sample_pictures())) {
    if (!entry.path().has_extension()) continue;  // a finding of the fuzzer
    const std::string name = entry.path().filename().string(), content = read_text(entry.path());
    const Raster whole = picture_in(name, content);
    for (std::size_t size = 0; size < content.size(); ++size) {
      try {
        ASSERT_EQ(picture_in(name, std::string_view(content).substr(0, size)).bytes, whole.bytes)
            << name << " cut to " << size;
      } catch (const FileError& error) {
        ASSERT_THAT(error.what(), ::testing::StartsWith(name + ": "));
      }
    }
    ++files;
  }
  EXPECT_GE(files, 20);
}

TEST(PictureFormats, AJpegThatLacksItsMiddleIsRefused) {
  std::string content = read_text(sample_pictures() / "turned6_big.jpg");
  EXPECT_THAT(picture_refusal(content.erase(content.size() - 60, 50)),
              ::testing::HasSubstr("Corrupt JPEG data"));
}

TEST(PictureFormats, HeadersAreCheckedBeforeMemoryIsTaken) {
  EXPECT_EQ(picture_refusal("P6 16000 16000 255\n"),
            "x.png: cannot be read as PGM or PPM: the file is cut short after 19 bytes");
  EXPECT_THAT(picture_refusal("P5 1 16385 255\n"), ::testing::HasSubstr("expected 1 to 16384 each way"));
  EXPECT_THAT(picture_refusal("P5 1 1 0\n1"), ::testing::HasSubstr("a maximum of 0"));
  EXPECT_THAT(picture_refusal("P2 1 1 15 16"), ::testing::HasSubstr("a value of 16"));
  std::string bitmap = read_text(sample_pictures() / "4.bmp");
  EXPECT_THAT(picture_refusal(bitmap.replace(22, 4, "\x01\x80\xFF\xFF")),
              ::testing::HasSubstr("19 x 32767 pixels"));
}

TEST(PictureFormats, OthersAreRefusedByTheirName) {
  EXPECT_THAT(picture_refusal("....ftypheic"), ::testing::StartsWith("x.png: the format HEIF is not read"));
  EXPECT_THAT(picture_refusal(std::string(128, ' ') + "DICM"), ::testing::HasSubstr("DICOM"));
  EXPECT_THAT(picture_refusal(""), ::testing::StartsWith("x.png: an empty file"));
}

TEST(PictureFormats, ScalingAndGreyKeep16Bits) {
  const Raster grey = scaled_to(in_grey(picture_in("x", "P3 1 1 65535 1000 2000 3000")), 2, 3);
  ASSERT_EQ(grey.samples(), 6U);
  EXPECT_NEAR(grey.at(5), 0.299 * 1000 + 0.587 * 2000 + 0.114 * 3000, 4);
}

}  // namespace
}  // namespace gossamer
