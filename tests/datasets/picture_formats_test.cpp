// Damaged pictures. tests/integration/pictures_test.py compares the pixels of whole ones.
#include <gmock/gmock.h>
#include <hwy/targets.h>

#include <filesystem>
#include <random>
#include <string>
#include <string_view>

#include "core/checksum.h"
#include "core/error.h"
#include "core/files.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/pictures/formats/stb.h"
#include "datasets/pictures/scaling.h"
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
    if (!has_stb() && (name.ends_with(".gif") || name.ends_with(".tga"))) {
      EXPECT_THAT([&] { picture_in(name, content); },
                  ::testing::ThrowsMessage<FileError>(::testing::HasSubstr("built without stb")));
      ++files;
      continue;
    }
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
  const Raster grey =
      resize_raster(to_grey(picture_in("x", "P3 1 1 65535 1000 2000 3000")), 2, 3, Scaler::fast);
  ASSERT_EQ(grey.samples(), 6U);
  EXPECT_NEAR(grey.at(5), 0.299 * 1000 + 0.587 * 2000 + 0.114 * 3000, 4);
}

// Noise of all kinds and of sizes from one pixel on, shrunk and enlarged.
std::vector<std::uint32_t> scaled_noise(Scaler scaler) {
  std::mt19937 random(1);
  const auto extent = [&] { return 1 + static_cast<int>(random() % 60); };
  std::vector<std::uint32_t> samples;
  for (int i = 0; i < 200; ++i) {
    const int width = extent(), height = extent(), new_width = extent(), new_height = extent();
    Raster raster = blank_raster(width, height, i % 2 == 0 ? 1 : 3, i % 4 < 2);
    for (std::uint8_t& byte : raster.bytes) byte = static_cast<std::uint8_t>(random());
    const Raster scaled = resize_raster(raster, new_width, new_height, scaler);
    for (std::size_t sample = 0; sample < scaled.samples(); ++sample) samples.push_back(scaled.at(sample));
  }
  return samples;
}

TEST(PictureScalers, DifferOnlyInRounding) {
  if (!has_stb()) GTEST_SKIP() << "built without stb";
  const std::vector<std::uint32_t> fast = scaled_noise(Scaler::fast), stb = scaled_noise(Scaler::stb);
  for (std::size_t i = 0; i < fast.size(); ++i) ASSERT_NEAR(fast[i], stb[i], 1) << i;
}

// Stored runs have checksums of such pixels.
TEST(PictureScalers, TheFastOneHasTheSameBitsEverywhere) {
  for (const std::int64_t target : hwy::SupportedAndGeneratedTargets()) {
    hwy::SetSupportedTargetsForTest(target);
    hwy::GetChosenTarget().Update(hwy::SupportedTargets());
    const std::vector<std::uint32_t> samples = scaled_noise(Scaler::fast);
    EXPECT_EQ(checksum_of(std::as_bytes(std::span(samples))), 13232848438465995584U)
        << hwy::TargetName(target);
  }
  hwy::SetSupportedTargetsForTest(0);
  hwy::GetChosenTarget().Update(hwy::SupportedTargets());
}

}  // namespace
}  // namespace gossamer
