#include "datasets/pictures/pictures.h"

#include <gmock/gmock.h>

#include <cmath>
#include <filesystem>
#include <set>
#include <string>

#include "datasets/example_sets.h"
#include "support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing_data::data_options;
using testing_data::TempFolder;

// A picture in the format PPM (three channels) or PGM (one), each of whose pixels has these values.
std::string picture(int width, int height, const std::string& pixel) {
  std::string file =
      (pixel.size() == 3 ? "P6 " : "P5 ") + std::to_string(width) + " " + std::to_string(height) + " 255\n";
  for (int i = 0; i < width * height; ++i) file += pixel;
  return file;
}

class Pictures : public ::testing::Test {
 protected:
  void write(const std::string& name, const std::string& content) {
    std::filesystem::create_directories((std::filesystem::path(folder_.path()) / name).parent_path());
    folder_.write(name, content);
  }
  Options options(const std::vector<std::pair<std::string, std::string>>& more = {}) const {
    std::vector<std::pair<std::string, std::string>> keys{
        {"data.dataset", "pictures"}, {"data.path", folder_.path()}, {"data.clients", "1"}};
    keys.insert(keys.end(), more.begin(), more.end());
    return data_options(keys);
  }
  std::string refusal(const Options& options) const {
    try {
      Options own = options;
      make_dataset(own);
    } catch (const Error& error) {
      return error.what();
    }
    return "";
  }

  TempFolder folder_;
};

TEST_F(Pictures, HaveTheClassesOfTheirFolders) {
  for (const char* part : {"train", "test"}) {
    for (const char* file : {"1.ppm", "2.PPM"}) {
      write(std::string(part) + "/dog/" + file, picture(4, 2, "\x10\x20\x30"));
      write(std::string(part) + "/cat/" + file, picture(4, 2, "\x40\x50\x60"));
    }
  }
  write("train/dog/notes.txt", "no picture");
  write("train/dog/.hidden.ppm", "no picture");
  Options keys = options();
  const auto data = make_dataset(keys);
  EXPECT_THAT(data->shape().features, ElementsAre(3, 2, 4));
  EXPECT_EQ(keys.text("data.classes"), "cat,dog");
  const auto examples = data->client(0);
  ASSERT_EQ(examples->size(), 4);
  EXPECT_EQ(data->test()->size(), 4);
  for (std::int64_t i = 0; i < 4; ++i) {
    std::vector<float> pixels(24);
    std::int64_t label = -1;
    examples->gather(std::vector<std::int64_t>{i}, pixels.data(), &label);
    const float first = label == 0 ? 0x40 : 0x10;
    EXPECT_FLOAT_EQ(pixels[0], first / 255);
    EXPECT_FLOAT_EQ(pixels[7], first / 255) << "the first channel comes first";
    EXPECT_FLOAT_EQ(pixels[8], (first + 0x10) / 255);
    EXPECT_FLOAT_EQ(pixels[23], (first + 0x20) / 255);
  }
}

TEST_F(Pictures, OfOtherSizesAreScaledOnRequest) {
  write("a/1.pgm", picture(4, 4, "\x80"));
  write("b/1.pgm", picture(9, 5, "\x80"));
  EXPECT_THAT(refusal(options()), HasSubstr("b/1.pgm: 9 x 5 pixels; expected 4 x 4 as the first"));
  Options keys = options({{"data.pictures.size", "3"}});
  const auto data = make_dataset(keys);
  EXPECT_THAT(data->shape().features, ElementsAre(1, 3, 3));
}

TEST_F(Pictures, ThatCannotBeReadAreNamed) {
  write("a/1.png", "text");
  write("b/1.pgm", picture(2, 2, "\x80"));
  EXPECT_THAT(refusal(options()), HasSubstr("a/1.png: not a readable image"));
  EXPECT_THAT(refusal(options({{"data.path", "/nowhere"}})), HasSubstr("/nowhere: no such folder"));
}

TEST_F(Pictures, HaveColourIfAnyHasOrAsTheKeySays) {
  write("train/a/1.pgm", picture(2, 1, "\x11"));
  write("train/a/2.pgm", picture(2, 1, "\x22"));
  write("train/b/1.ppm", picture(2, 1, "\x33\x66\xFF"));
  write("test/a/1.pgm", picture(2, 1, "\x11"));
  const auto levels = [&](const char* channels) {
    Options keys = options({{"data.pictures.channels", channels}});
    std::set<std::vector<long>> found;
    for_each_example(*make_dataset(keys)->client(0), [&](std::span<const float> pixels) {
      std::vector<long> one;
      for (const float pixel : pixels) one.push_back(std::lround(pixel * 255));
      found.insert(one);
    });
    return found;
  };
  EXPECT_THAT(levels("auto"), ElementsAre(std::vector<long>(6, 0x11), std::vector<long>(6, 0x22),
                                          ElementsAre(0x33, 0x33, 0x66, 0x66, 0xFF, 0xFF)));
  EXPECT_THAT(levels("1"),
              ElementsAre(ElementsAre(0x11, 0x11), ElementsAre(0x22, 0x22), ElementsAre(103, 103)));
}

TEST_F(Pictures, FindTheirClassUnderEitherSpellingOfAnAccent) {
  write("the\xCC\x81/1.pgm", picture(2, 2, "\x80"));
  write("the\xCC\x81/2.pgm", picture(2, 2, "\x80"));
  EXPECT_EQ(refusal(options({{"data.classes", "lait,th\xC3\xA9"}})), "");
}

TEST_F(Pictures, ASiteMayLackAClass) {
  write("b/1.pgm", picture(2, 2, "\x80"));
  write("b/2.pgm", picture(2, 2, "\x80"));
  Options keys = options({{"data.classes", "a,b,c"}});
  const auto data = make_dataset(keys);
  EXPECT_EQ(data->shape().classes, 3);
  std::vector<float> pixels(4);
  std::int64_t label = -1;
  data->client(0)->gather(std::vector<std::int64_t>{0}, pixels.data(), &label);
  EXPECT_EQ(label, 1);
  EXPECT_THAT(refusal(options({{"data.classes", "x,y"}})),
              HasSubstr("/b: no such class; expected one of x, y"));
}

}  // namespace
}  // namespace gossamer
