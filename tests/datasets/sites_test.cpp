// Natural clients: their own test rows, and the same examples in a simulation as alone.
#include <gmock/gmock.h>

#include <bit>
#include <set>

#include "datasets/preparation/preparation.h"
#include "datasets/preparation/shared_scale.h"
#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::FloatNear;
using ::testing::HasSubstr;
using testing_data::gather_all;

class SiteFiles : public ::testing::Test {
 protected:
  using Keys = std::vector<std::pair<std::string, std::string>>;

  std::unique_ptr<FederatedData> load(Keys keys, const std::string& file = "",
                                      DataUser user = DataUser::all_clients) {
    keys.insert(keys.begin(), {{"data.dataset", "csv"}, {"data.path", folder_.path() + "/" + file}});
    Options options = testing_data::data_options(keys);
    return make_dataset(options, user);
  }
  // The feature is `first`, `first` + 1, ...; every seventh row lacks it if `gaps`.
  void write_site(const std::string& name, int first, int rows, bool gaps = false) const {
    std::string text = "x,label\n";
    for (int i = 0; i < rows; ++i)
      text += (gaps && i % 7 == 3 ? "?" : std::to_string(first + i)) + "," + std::to_string(i % 2) + "\n";
    folder_.write(name, text);
  }
  static std::set<float> values_in(const ExampleSet& examples) {
    const std::vector<float> values = gather_all(examples).features;
    return {values.begin(), values.end()};
  }

  testing_data::TempFolder folder_;
};

TEST_F(SiteFiles, EachIsTestedOnItsOwnRows) {
  write_site("a.csv", 0, 40);
  write_site("b.csv", 100, 60);
  for (const char* split : {"position", "site"}) {
    const auto data = load({{"data.split", split}});
    EXPECT_EQ(data->name_of(1), "b");
    EXPECT_EQ(data->examples(0) + data->test_of(0)->size(), 40);
    EXPECT_EQ(data->examples(1) + data->test_of(1)->size(), 60);
    EXPECT_THAT(gather_all(*data->test_of(0)).features, Each(::testing::Lt(100)));
    EXPECT_THAT(gather_all(*data->test_of(1)).features, Each(::testing::Ge(100)));
  }
}

TEST_F(SiteFiles, ThoseThatAreLeftOutTakeTheirTestRowsAlong) {
  write_site("a.csv", 0, 10);
  write_site("b.csv", 100, 60);
  const auto data = load({{"data.clients", "1"}});
  EXPECT_EQ(data->name_of(0), "b");
  EXPECT_EQ(data->test_of(0)->size(), 12);
  EXPECT_THAT(gather_all(*data->test_of(0)).features, Each(::testing::Ge(100)));
}

TEST_F(SiteFiles, TestRowsOfAFileGoToTheirSites) {
  folder_.write("train.csv", "x,site,label\n1,a,0\n2,b,1\n3,a,1\n");
  folder_.write("test.csv", "x,site,label\n7,b,0\n8,other,1\n9,a,1\n10,b,1\n");
  const auto data = load({{"data.client_column", "site"}});
  EXPECT_THAT(gather_all(*data->test_of(0)).features, ElementsAre(9));
  EXPECT_THAT(gather_all(*data->test_of(1)).features, ElementsAre(7, 10));
  EXPECT_EQ(data->test()->size(), 4);
}

TEST_F(SiteFiles, UsersOfLeafHaveTheirOwnTestExamples) {
  std::filesystem::create_directory(folder_.path() + "/train");
  std::filesystem::create_directory(folder_.path() + "/test");
  folder_.write("train/all.json",
                R"({"user_data": {"u": {"x": [[2]], "y": [0]}, "v": {"x": [[3]], "y": [1]}}})");
  folder_.write("test/all.json",
                R"({"user_data": {"v": {"x": [[4], [5]], "y": [0, 1]}, "u": {"x": [[6]], "y": [1]}}})");
  const auto data = load({{"data.dataset", "leaf"}});
  EXPECT_THAT(gather_all(*data->test_of(0)).features, ElementsAre(6));
  EXPECT_THAT(gather_all(*data->test_of(1)).features, ElementsAre(4, 5));
}

TEST_F(SiteFiles, ASimulatedSiteIsFilledAndScaledAsItIsAlone) {
  write_site("a.data", 0, 40, true);
  write_site("b.data", 100, 60, true);
  const Keys keys{
      {"data.split", "site"}, {"data.own", "true"}, {"data.missing", "mean"}, {"data.standardize", "true"}};
  const auto all = load(keys);
  for (const ClientId site : {0, 1}) {
    const auto alone = load(keys, site == 0 ? "a.data" : "b.data", DataUser::client);
    EXPECT_EQ(gather_all(*all->client(site)).features, gather_all(*alone->client(site)).features);
    EXPECT_EQ(gather_all(*all->test_of(site)).features, gather_all(*alone->test_of(site)).features);
    EXPECT_EQ(all->preparation(site).fill, alone->preparation(site).fill);
    EXPECT_EQ(all->name_of(site), alone->name_of(site));
  }
  EXPECT_TRUE(all->shape().fill.empty()) << "config.ini must not fix one fill for all";
}

TEST_F(SiteFiles, RowsKeepTheirSideAsAFileGrows) {
  const Keys keys{{"data.split", "site"}, {"data.clients", "1"}};
  write_site("a.csv", 0, 100);
  const auto before = load(keys);
  write_site("a.csv", -20, 150);
  const auto after = load(keys);
  EXPECT_THAT(values_in(*after->client(0)), ::testing::IsSupersetOf(values_in(*before->client(0))));
  EXPECT_NE(before->source().checksum, after->source().checksum);
}

TEST_F(SiteFiles, AgreedMeansFillAndScaleFeaturesAndNumber) {
  folder_.write("a.csv", "x,price\n?,100\n?,100\n");
  folder_.write("b.csv", "x,price\n2,300\n6,300\n");
  folder_.write("test.csv", "x,price\n?,500\n");
  const Options options = testing_data::data_options({{"data.dataset", "csv"},
                                                      {"data.path", folder_.path()},
                                                      {"data.partition", "natural"},
                                                      {"data.split", "site"},
                                                      {"data.missing", "mean"},
                                                      {"data.standardize", "shared"},
                                                      {"data.target", "number"},
                                                      {"data.standardize_target", "true"}});
  const auto data = with_shared_scale(options, datasets().make(options));
  FeatureSums sums(2);
  for (const ClientId site : {0, 1})
    sums.add(FeatureSums::decode(data->shared_scale()->measure(site).encode(), 2).value());
  // Filled, x is 4, 4, 2 and 6.
  ASSERT_THAT(sums.scale(), ElementsAre(4, 200, FloatNear(1.41421F, 1e-4F), 100));
  ASSERT_TRUE(data->shared_scale()->settle(sums.scale()));
  const auto test = gather_all(*data->test());
  EXPECT_THAT(test.features, ElementsAre(0));
  EXPECT_EQ(std::bit_cast<float>(static_cast<std::int32_t>(test.labels[0])), 3);
  EXPECT_THAT(data->preparation(0).fill, ElementsAre(4));
  EXPECT_EQ(data->preparation(0).target.in_units(3), 500);
}

TEST_F(SiteFiles, ValidationRowsComeFromTheTrainingRows) {
  write_site("a.csv", 0, 100);
  const auto tested = load({{"data.clients", "1"}});
  const auto validated = load({{"data.clients", "1"}, {"data.validation_fraction", "0.25"}});
  EXPECT_EQ(validated->test()->size(), 20);
  EXPECT_EQ(validated->examples(0), 60);
  std::set<float> both = values_in(*validated->test());
  both.merge(values_in(*validated->client(0)));
  EXPECT_EQ(both, values_in(*tested->client(0)));
}

TEST_F(SiteFiles, AServerNeedsOnlyTheTestFileAndNobodyTrainsOnIt) {
  write_site("held.csv", 0, 30);
  const Keys keys{{"data.own", "true"}, {"data.test_path", folder_.path() + "/held.csv"}};
  const auto data = load(keys, "absent", DataUser::server);
  EXPECT_EQ(data->test()->size(), 30);
  EXPECT_THROW(data->client(0), ConfigError);
  EXPECT_THAT(testing_data::refusal<FileError>([&] { load(keys, "held.csv", DataUser::client); }),
              HasSubstr("no table to train on"));
}

}  // namespace
}  // namespace gossamer
