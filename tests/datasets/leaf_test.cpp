#include "datasets/leaf/leaf.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing_data::data_options;
using testing_data::gather_all;
using testing_data::refusal;
using testing_data::TempFolder;

LeafUsers parse(const std::string& text) {
  std::istringstream in(text);
  LeafUsers all;
  parse_leaf("f", in, all);
  return all;
}

std::string data_of(const std::string& users) { return R"({"users": [], "user_data": {)" + users + "}}"; }

std::string leaf_refusal(const std::string& text) {
  return refusal<FileError>([&] { parse(text); });
}

TEST(Leaf, ParsesNumbersOfEachUser) {
  const LeafUsers all = parse(
      R"({"users": ["a", "b", "c"], "hierarchies": [["x", 1]], "num_samples": [2, 1, 0], "user_data": {)"
      R"("a": {"x": [[0, 0.2, 1.0], [0.4, 1, 0]], "y": [3, 0]}, "b": {"y": [1.0], "x": [[0.1, -5e1, 7]]},)"
      R"("c": {"x": [], "y": []}}, "more": {"x": [[1]]}})");
  ASSERT_EQ(all.users.size(), 2U) << "who has nothing is left out";
  EXPECT_EQ(all.width, 3);
  EXPECT_EQ(all.users[0].name, "a");
  EXPECT_THAT(all.users[0].pixels, ElementsAre(0, 51, 255, 102, 255, 0)) << "whole 255ths take a byte each";
  EXPECT_THAT(all.users[0].labels, ElementsAre(3, 0));
  EXPECT_THAT(all.users[1].values, ElementsAre(0.1F, -50, 7));
  EXPECT_THAT(all.users[1].pixels, ElementsAre());
}

TEST(Leaf, ParsesTextWithTheCharacterBehindIt) {
  const LeafUsers all = parse(data_of(R"("KING": {"x": ["to b", "o be"], "y": ["e", "\n"]})"));
  EXPECT_TRUE(all.is_text);
  EXPECT_EQ(all.width, 4);
  EXPECT_EQ(all.users[0].text, "to beo be\n");
}

TEST(Leaf, RefusalsNameFileOffsetAndReason) {
  EXPECT_THAT(leaf_refusal(""), HasSubstr("f: offset 0: not JSON from here on"));
  EXPECT_THAT(leaf_refusal("{\"user_data\": {"), HasSubstr("f: offset 15: not JSON"));
  EXPECT_THAT(leaf_refusal("{}"), HasSubstr("no user_data; expected a file of LEAF"));
  const auto of_user = [](const std::string& data) { return leaf_refusal(data_of("\"u\": {" + data + "}")); };
  EXPECT_THAT(of_user(R"("x": [[1, 2]], "y": [1, 2])"),
              HasSubstr("user 'u': 1 examples in x and 2 numbers in y; expected as many"));
  EXPECT_THAT(of_user(R"("x": [[1, 2], [1]], "y": [1, 2])"),
              HasSubstr("an example of 1 numbers; expected 2 numbers as in the first one"));
  EXPECT_THAT(of_user(R"("x": [1, 2], "y": [1, 2])"), HasSubstr("x has numbers; expected a list of numbers"));
  EXPECT_THAT(of_user(R"("x": [["id", "a tweet"]], "y": [1])"), HasSubstr("x has lists of strings"));
  EXPECT_THAT(of_user(R"("x": [[1]], "y": [0.5])"), HasSubstr("y has a label that is not a whole number"));
  EXPECT_THAT(of_user(R"("x": [[1]], "y": [-1])"), HasSubstr("y has a label that is not a whole number"));
  EXPECT_THAT(of_user(R"("x": [[null]], "y": [1])"), HasSubstr("null in x or y"));
  EXPECT_THAT(of_user(R"("x": [[1e300]], "y": [1])"), HasSubstr("a number that is too large"));
  EXPECT_THAT(of_user(R"("x": [[]], "y": [1])"), HasSubstr("an example without numbers"));
  EXPECT_THAT(of_user(R"("x": ["abc"], "y": ["de"])"), HasSubstr("y has a text of 2 bytes"));
  EXPECT_THAT(of_user(R"("x": ["a text"], "y": [1])"), HasSubstr("in y; expected as many"));
  EXPECT_THAT(of_user(R"("x": ["photo.jpg"], "y": [1])"), HasSubstr("names of images"));
  EXPECT_THAT(leaf_refusal(std::string(1'000'000, '[')), HasSubstr("not JSON")) << "depth takes no stack";
}

class LeafFolder : public ::testing::Test {
 protected:
  void write(const std::string& part, const std::string& name, const std::string& users) {
    std::filesystem::create_directories(folder_.path() + "/" + part);
    folder_.write(part + "/" + name, data_of(users));
  }
  std::unique_ptr<FederatedData> load(const std::vector<std::pair<std::string, std::string>>& keys = {}) {
    Options options = data_options({{"data.dataset", "leaf"}, {"data.path", folder_.path()}});
    for (const auto& [key, value] : keys) options.set(key, value);
    return make_dataset(options);
  }
  TempFolder folder_;
};

TEST_F(LeafFolder, EveryUserIsAClient) {
  write("train", "all_data_0.json",
        R"("w1": {"x": [[0, 1], [1, 0]], "y": [0, 2]}, "w2": {"x": [[0.5, 0]], "y": [1]})");
  write("train", "all_data_1.json", R"("w3": {"x": [[1, 1], [1, 1], [1, 1]], "y": [5, 5, 5]})");
  write("test", "all_data.json", R"("w1": {"x": [[0, 0]], "y": [6]})");
  const auto data = load();
  ASSERT_EQ(data->clients(), 3);
  EXPECT_EQ(data->shape().classes, 7);
  EXPECT_EQ(data->test()->size(), 1);
  EXPECT_THAT(gather_all(*data->client(0)).features, ElementsAre(0, 1, 1, 0));
  EXPECT_THAT(gather_all(*data->client(0)).labels, ElementsAre(0, 2));
  EXPECT_THAT(gather_all(*data->client(1)).features, ElementsAre(0.5F, 0));
  EXPECT_THAT(gather_all(*data->client(2)).labels, ::testing::AllOf(::testing::SizeIs(3), Each(5)));
  EXPECT_EQ(load({{"data.classes", "62"}})->shape().classes, 62);
  EXPECT_THAT(refusal<ConfigError>([&] { load({{"data.classes", "5"}}); }), HasSubstr("has the label 6"));
  const auto mixed = load({{"data.partition", "iid"}, {"data.clients", "2"}});
  EXPECT_EQ(mixed->examples(0), 3);
  // The users with the most examples.
  EXPECT_EQ(load({{"data.clients", "1"}})->examples(0), 3);
}

TEST_F(LeafFolder, WithoutTestExamplesSomeAreHeldOut) {
  write("data/train", "a.json", R"("w1": {"x": [[0], [1], [0], [1], [0]], "y": [0, 1, 0, 1, 0]})");
  const auto data = load();
  EXPECT_EQ(data->examples(0), 4);
  EXPECT_EQ(data->test()->size(), 1);
}

TEST_F(LeafFolder, TextPredictsEachNextCharacter) {
  write("train", "a.json", R"("A": {"x": ["abc", "bca"], "y": ["a", "b"]}, "B": {"x": ["ccc"], "y": ["d"]})");
  write("test", "a.json", R"("A": {"x": ["aab"], "y": ["e"]})");
  const auto data = load();
  ASSERT_EQ(data->clients(), 2);
  EXPECT_EQ(data->shape().kind, FeatureKind::tokens);
  EXPECT_EQ(data->shape().classes, 5);
  std::vector<std::int64_t> tokens(3), labels(3);
  data->client(0)->gather(std::vector<std::int64_t>{1}, tokens.data(), labels.data());
  EXPECT_THAT(tokens, ElementsAre(1, 2, 0));
  EXPECT_THAT(labels, ElementsAre(2, 0, 1));
  data->test()->gather(std::vector<std::int64_t>{0}, tokens.data(), labels.data());
  EXPECT_THAT(labels, ElementsAre(0, 1, 4));
}

TEST_F(LeafFolder, AFolderWithoutFilesIsNamed) {
  EXPECT_THAT(refusal<FileError>([&] { load(); }), HasSubstr("/train: no *.json with examples"));
}

}  // namespace
}  // namespace gossamer
