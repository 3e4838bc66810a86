// data.own: each site's file is its own.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "tests/datasets/support.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using testing_data::data_options;
using testing_data::gather_all;
using testing_data::refusal;
using testing_data::TempFolder;

using Keys = std::vector<std::pair<std::string, std::string>>;

// Rows in which b is 10 times a.
std::string rows(const std::string& header, bool b_first, int count) {
  std::ostringstream text;
  text << header << '\n';
  for (int i = 1; i <= count; ++i)
    text << (b_first ? 10 * i : i) << ',' << (b_first ? i : 10 * i) << ',' << i % 2 << '\n';
  return text.str();
}

class Site {
 public:
  Site(const std::string& content, DataUser user, Keys keys = {}) {
    keys.insert(
        keys.begin(),
        {{"data.dataset", "csv"}, {"data.path", folder_.write("site.csv", content)}, {"data.clients", "3"}});
    options_ = std::make_unique<Options>(data_options(keys));
    data_ = make_dataset(*options_, user);
  }
  const Options& options() const { return *options_; }
  const FederatedData& data() const { return *data_; }

 private:
  TempFolder folder_;
  std::unique_ptr<Options> options_;
  std::unique_ptr<FederatedData> data_;
};

const Keys kOwn{{"data.own", "true"}};

TEST(OwnData, AClientHasAllThatIsNotHeldOut) {
  const std::string content = rows("a,b,label", false, 30);
  for (const DataUser user : {DataUser::client, DataUser::server}) {
    const Site own(content, user, kOwn);
    EXPECT_EQ(own.data().clients(), 3);
    EXPECT_EQ(own.data().test()->size(), 6);
    for (const ClientId client : {0, 2}) {
      EXPECT_EQ(own.data().examples(client), 24);
      const auto examples = gather_all(*own.data().client(client));
      EXPECT_EQ(examples.labels.size(), 24U);
    }
  }
  // What is held out is the same with and without the key, so a server's figures stay comparable.
  const Site shared(content, DataUser::client);
  EXPECT_EQ(shared.data().examples(0), 8);
  EXPECT_EQ(gather_all(*shared.data().test()).features,
            gather_all(*Site(content, DataUser::client, kOwn).data().test()).features);
  EXPECT_EQ(Site(content, DataUser::all_clients, kOwn).data().examples(0), 8) << "a simulation divides";
}

TEST(OwnData, ASiteNeedsNotAsManyRowsAsThereAreClients) {
  const Site own(rows("a,b,label", false, 4), DataUser::client,
                 {{"data.own", "true"}, {"data.clients", "50"}});
  EXPECT_EQ(own.data().examples(49), 3);
}

TEST(OwnData, ColumnsInAnotherOrderAreTheSameFeatures) {
  const Site first(rows("a,b,label", false, 10), DataUser::client, kOwn);
  const Site second(rows("B,A,label", true, 10), DataUser::client, kOwn);
  EXPECT_EQ(first.options().text("data.columns"), "a,b");
  EXPECT_EQ(first.options().digest(), second.options().digest());
  EXPECT_EQ(gather_all(*first.data().client(0)).features, gather_all(*second.data().client(0)).features);
  const Site other(rows("a,c,label", false, 10), DataUser::client, kOwn);
  EXPECT_NE(first.options().digest(), other.options().digest()) << "other columns are found out";
}

TEST(OneClientData, HoldsTheExamplesOfOneClientOnly) {
  const std::string content = rows("a,b,label", false, 30);
  const Site all(content, DataUser::all_clients);
  const Site one(content, DataUser::client);
  ASSERT_EQ(one.data().clients(), 3);
  std::weak_ptr<const ExampleSet> test = one.data().test();
  EXPECT_FALSE(test.expired());
  for (const ClientId client : {1, 1, 2}) {
    const auto expected = gather_all(*all.data().client(client));
    const auto found = gather_all(*one.data().client(client));
    EXPECT_EQ(found.features, expected.features);
    EXPECT_EQ(found.labels, expected.labels);
    EXPECT_EQ(one.data().examples(client), 8);
    EXPECT_TRUE(test.expired()) << "what others have is let go";
  }
  EXPECT_EQ(one.data().test()->size(), 6) << "and loaded again if it is asked for";
}

TEST(OwnData, OnlyFilesAreASitesOwn) {
  Options digits = data_options(kOwn);
  EXPECT_THAT(refusal<ConfigError>([&] { make_dataset(digits, DataUser::client); }),
              HasSubstr("data.own = true: data.dataset = digits"));
}

TEST(OwnData, TheHeldOutPartHasTwoNames) {
  const std::string content = rows("a,b,label", false, 30);
  const auto held_out = [&](const Keys& keys) {
    return Site(content, DataUser::all_clients, keys).data().test()->size();
  };
  EXPECT_EQ(held_out({}), 6);
  EXPECT_EQ(held_out({{"data.test_fraction", "0.5"}}), 15);
  EXPECT_EQ(held_out({{"data.csv.test_fraction", "0.4"}}), 12);
  EXPECT_EQ(held_out({{"data.csv.test_fraction", "0.4"}, {"data.test_fraction", "0.4"}}), 12);
  EXPECT_THAT(refusal<ConfigError>([&] {
                held_out({{"data.csv.test_fraction", "0.4"}, {"data.test_fraction", "0.5"}});
              }),
              HasSubstr("data.csv.test_fraction = 0.4: data.test_fraction = 0.5 is the same setting"));
}

}  // namespace
}  // namespace gossamer
