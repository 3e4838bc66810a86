#include <gmock/gmock.h>

#include <numeric>
#include <set>

#include "core/errors/data_error.h"
#include "datasets/arrays/npy.h"
#include "datasets/on_demand/pass_keys.h"
#include "datasets/pictures/crops.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

// Each token is its own position.
class TokenFile : public ::testing::Test {
 protected:
  TokenFile() {
    std::vector<std::int32_t> tokens(1003);
    std::iota(tokens.begin(), tokens.end(), 0);
    text_ = npy_text(tokens);
    file_ = folder_.write("train.npy", text_);
  }

  std::unique_ptr<FederatedData> load(const std::string& key = "run.seed",
                                      const std::string& value = "1") const {
    return testing_data::make_data({{"data.dataset", "tokens"},
                                    {"data.path", file_},
                                    {"data.clients", "2"},
                                    {"data.tokens.window", "4"},
                                    {key, value}});
  }

  static std::multiset<std::int64_t> positions_in(const ExampleSet& examples) {
    std::multiset<std::int64_t> positions;
    for (std::int64_t i = 0; i < examples.size(); ++i) {
      std::array<std::int64_t, 4> tokens{}, labels{};
      examples.gather({&i, 1}, tokens.data(), labels.data());
      EXPECT_THAT(labels, ::testing::ElementsAre(tokens[1], tokens[2], tokens[3], tokens[0] + 4));
      positions.insert(tokens[0]);
      positions.insert(labels.begin(), labels.end());
    }
    return positions;
  }

  testing_data::TempFolder folder_;
  std::string text_, file_;
};

TEST_F(TokenFile, NoTokenIsInTwoExamples) {
  for (const char* split : {"position", "site"}) {
    const auto data = load("data.split", split);
    EXPECT_EQ(data->shape().classes, 1003);
    std::multiset<std::int64_t> all = positions_in(*data->test());
    for (const ClientId client : {0, 1}) all.merge(positions_in(*data->client(client)));
    EXPECT_EQ(all.size(), 1000U);
    EXPECT_EQ(std::ranges::adjacent_find(all), all.end());
  }
}

TEST_F(TokenFile, ItsEndIsHeldOut) { EXPECT_EQ(*positions_in(*load()->test()).begin(), 800); }

TEST_F(TokenFile, BareValuesNeedTheirTypeUnlessTheirBytesShowIt) {
  const auto expected = positions_in(*load()->client(0));
  file_ = folder_.write("train.bin", text_.substr(text_.size() - 1003 * sizeof(std::int32_t)));
  EXPECT_EQ(positions_in(*load("data.tokens.type", "int32")->client(0)), expected);
  EXPECT_EQ(positions_in(*load()->client(0)), expected);
  EXPECT_THAT([&] { load("data.tokens.type", "int64"); },
              ThrowsMessage<FileError>(HasSubstr("ends within a value")));
  std::string letters;
  for (int i = 0; i < 300; ++i) letters += "one byte per letter";
  file_ = folder_.write("train.bin", letters);
  EXPECT_THAT([&] { load(); }, ThrowsMessage<ConfigError>(HasSubstr("data.tokens.type")));
}

TEST_F(TokenFile, ATypeThatIsTooNarrowIsRefused) {
  for (const std::int32_t token : {64, 128'000}) {
    file_ = folder_.write("train.bin", npy_text(std::vector(2000, token)).substr(128));
    EXPECT_THAT([&] { load("data.tokens.type", "uint16"); },
                ThrowsMessage<ConfigError>(HasSubstr("a wider type")));
    EXPECT_EQ(load("data.tokens.type", "uint32")->shape().classes, token + 1);
  }
}

TEST_F(TokenFile, IsRefusedIfTooShortOrBeyondItsVocabulary) {
  EXPECT_THAT([&] { load("data.tokens.window", "501"); },
              ThrowsMessage<FileError>(HasSubstr("needs at least 1004")));
  EXPECT_THAT([&] { load("data.classes", "900"); },
              ThrowsMessage<FileError>(HasSubstr("token number 900 is 900")));
}

TEST_F(TokenFile, IsNamedIfItIsWrittenAgainOrCut) {
  std::filesystem::last_write_time(file_, std::filesystem::last_write_time(file_) - std::chrono::hours(1));
  const auto read = [test = load()->test()] { positions_in(*test); };
  folder_.write("train.npy", text_);
  EXPECT_THAT(read, ThrowsMessage<DataError>(HasSubstr("train.npy: the file has changed")));
  std::filesystem::resize_file(file_, 200);
  EXPECT_THAT(read, ThrowsMessage<DataError>(HasSubstr("train.npy: it has become shorter")));
}

TEST(RandomCrops, LieWithinPicturesOfAnyProportions) {
  for (const auto& [width, height] : {std::pair{1, 1}, {1, 900}, {900, 2}, {500, 375}}) {
    for (std::uint64_t seed = 0; seed < 200; ++seed) {
      const PixelBox box = random_crop_region(8, {0.08, Rng(seed, Purpose::test)}).choose(width, height);
      ASSERT_TRUE(box.left >= 0 && box.width >= 1 && box.left + box.width <= width);
      ASSERT_TRUE(box.top >= 0 && box.height >= 1 && box.top + box.height <= height);
    }
  }
}

// The means of torchvision's RandomResizedCrop.get_params() on such a picture.
TEST(RandomCrops, AreDrawnAsInTorchvision) {
  constexpr int kDraws = 20'000;
  PixelBox sum;
  for (std::uint64_t seed = 0; seed < kDraws; ++seed) {
    const PixelBox box = random_crop_region(224, {0.08, Rng(seed, Purpose::test)}).choose(500, 375);
    sum = {sum.left + box.left, sum.top + box.top, sum.width + box.width, sum.height + box.height};
  }
  EXPECT_NEAR(sum.left / kDraws, 109.1, 2);
  EXPECT_NEAR(sum.top / kDraws, 52.3, 2);
  EXPECT_NEAR(sum.width / kDraws, 282.1, 2);
  EXPECT_NEAR(sum.height / kDraws, 270.4, 2);
}

TEST(PassKeys, StayAsRunFoldersHaveThem) {
  using namespace pass_keys;
  EXPECT_EQ(largest(7, -1, "y.npy", 99), "largest of 7 but -1.000000 in y.npy at 99");
  EXPECT_EQ(of_subset(scale(5), "12"), "scale 5 of 12");
  EXPECT_EQ(channels(3), "channels of 3");
  EXPECT_EQ((std::vector<std::string>{kFill, kTargetScale, kChecksums, kPreparedChecksums, kIncomplete}),
            (std::vector<std::string>{"fill", "target", "checksums", "prepared checksums", "incomplete"}));
}

}  // namespace
}  // namespace gossamer
