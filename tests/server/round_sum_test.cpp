// The plain and the secure sum of a round, without a coordinator.
#include "server/sums/round_sum.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>

#include "comms/codec.h"
#include "server/sums/secure_sums.h"
#include "tests/server/coordinator_support.h"
#include "tests/server/summed_fleet.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Key;

// A server with one sum, and what the sum has told it.
class SumOwner final : public RoundSum::Listener {
 public:
  SumOwner(const Options& options, std::shared_ptr<const Parameters> initial,
           std::unique_ptr<RoundSum> chosen)
      : server(options, std::move(initial)), sum(std::move(chosen)), phases_(sum->around({})) {}

  // Returns the requests. The sum must not poll its clients before them.
  ModelStream::Broadcast open(Round round, std::vector<ClientId> cohort) {
    server.begin(round);
    holders = {cohort.begin(), cohort.end()};
    view_.emplace(RoundView{round, server, metrics_, std::move(cohort)});
    sum->open(*view_, 1, *this);
    for (const auto& phase : phases_) {
      if (phase->moment() != Moment::prepare) continue;
      EXPECT_TRUE(phase->ask(*view_).questions.empty());
    }
    return sum->requests({}, holders);
  }

  Verdict unmask(const SecondServerCall& second_server) {
    RoundPhase& phase = *phases_.back();
    const SendModel question{view_->round, {}, phase.ask(*view_).questions.at(0).content, std::nullopt};
    return phase.close({{kSecondServer, ask_second_server(question, second_server).update}}, *view_);
  }

  std::optional<std::string> objection_to(const CompressedUpdate& update) const override {
    if (update.info.client == unwanted) return "unwanted";
    return std::nullopt;
  }
  void note_refused(const UpdateInfo& info, const std::string& reason) override {
    refused[info.client] = reason;
  }
  void note_added(const CompressedUpdate& update) override { added.push_back(update.info.client); }
  void note_sum(const AnswerSum& all, double, std::optional<double>) override { summed = all.clients; }

  Server server;
  const std::unique_ptr<RoundSum> sum;
  std::set<ClientId> holders;
  ClientId unwanted = -1;
  std::map<ClientId, std::string> refused;
  std::vector<ClientId> added, summed;

 private:
  const RoundPhases phases_;
  RoundMetrics metrics_;
  std::optional<RoundView> view_;
};

SumOwner plain_owner(const SumKeys& keys, bool has_backups = false) {
  const Options options = server_options(keys);
  return {options, model_of({0}), make_plain_sum(options, has_backups)};
}

SumOwner masked_owner(const SummedSites& sites) {
  return {sites.options, sites.initial, make_secure_sums(sites.options, *sites.initial->layout)};
}

TEST(PlainSum, AddsAnUpdateOnceAllBeforeItAreAddedOrTheSumIsClosed) {
  SumOwner owner = plain_owner({{"server.outlier_factor", "0"}});
  owner.open(1, {1, 3, 4, 6, 7});
  EXPECT_EQ(owner.holders.size(), 5U);
  for (const ClientId client : {7, 3, 6}) EXPECT_TRUE(owner.sum->add(update_of(client, 1, {1})));
  EXPECT_THAT(owner.added, IsEmpty());
  owner.sum->add(update_of(1, 1, {5}));
  EXPECT_THAT(owner.added, ElementsAre(1, 3));
  owner.sum->close();
  EXPECT_THAT(owner.added, ElementsAre(1, 3, 6, 7));
  owner.server.commit();
  EXPECT_THAT(owner.server.model()->values, ElementsAre(2));

  owner.open(2, {0, 2});
  owner.sum->add(update_of(0, 2, {1}));
  EXPECT_EQ(owner.added.back(), 0);
}

TEST(PlainSum, WithBackupWorkersAddsNothingBeforeItIsClosed) {
  SumOwner owner = plain_owner({{"server.outlier_factor", "0"}}, true);
  owner.open(1, {0, 1, 2});
  for (const ClientId client : {0, 2}) owner.sum->add(update_of(client, 1, {1}));
  EXPECT_THAT(owner.added, IsEmpty());
  owner.sum->close();
  EXPECT_THAT(owner.added, ElementsAre(0, 2));
}

TEST(PlainSum, LeavesOutOutliersAndUnreadableAndUnwantedUpdates) {
  SumOwner owner = plain_owner({{"server.outliers", "refuse"}});
  owner.unwanted = 2;
  owner.open(1, {0, 1, 2, 3, 4});
  owner.sum->add(update_of(0, 1, {1e6F}));
  EXPECT_THAT(owner.refused, IsEmpty());
  EXPECT_TRUE(owner.sum->add(update_of(1, 1, {1, 1})));
  owner.sum->add(update_of(2, 1, {1e6F}));
  for (const ClientId client : {3, 4}) owner.sum->add(update_of(client, 1, {2}));
  owner.sum->close();
  ASSERT_THAT(owner.refused, ElementsAre(Key(0), Key(1), Key(2)));
  EXPECT_THAT(owner.refused[0], HasSubstr("server.outlier_factor"));
  EXPECT_EQ(owner.refused[2], "unwanted");
  EXPECT_THAT(owner.added, ElementsAre(3, 4));
  owner.server.commit();
  EXPECT_THAT(owner.server.model()->values, ElementsAre(2));
}

TEST(MaskedSum, TellsOfItsUpdatesOnlyTogetherAndOnlyOnceTheyAreUnmasked) {
  SummedSites sites(12, {{"privacy.secure_aggregation", "two_servers"}});
  SumOwner owner = masked_owner(sites);
  std::vector<ClientId> cohort(12);
  std::iota(cohort.begin(), cohort.end(), 0);
  const Compressed request = owner.open(1, cohort).whole;
  cohort.pop_back();
  EXPECT_FALSE(owner.sum->add(update_of(11, 1, {1})));
  EXPECT_THAT(owner.refused, ElementsAre(Key(11)));
  for (auto client = cohort.rbegin(); client != cohort.rend(); ++client) {
    const Frame answer = sites.answer(encode_model(0, 1, *client, 0, request, {}));
    EXPECT_TRUE(owner.sum->add(decode_update(answer).value()));
  }
  owner.sum->close();
  EXPECT_THAT(owner.summed, IsEmpty());

  ASSERT_EQ(owner.unmask(sites.second_server), Verdict::next);
  EXPECT_EQ(owner.summed, cohort);
  EXPECT_THAT(owner.added, IsEmpty());
  owner.server.commit();
  EXPECT_EQ(owner.server.model()->values, sites.mean_of(1, {cohort.begin(), cohort.end()}));
}

TEST(MaskedSum, SendsAModelThatItHasSentBeforeWithoutDifferencesAlsoAfterARestart) {
  const SummedSites sites(4, {{"privacy.secure_aggregation", "two_servers"}});
  SumOwner first = masked_owner(sites);
  first.open(1, {0, 1, 2, 3});
  EXPECT_EQ(first.holders.size(), 4U);
  for (const Round version : {0, 1}) {
    CheckpointWriter writer;
    first.sum->save(writer, version);
    SumOwner resumed = masked_owner(sites);
    resumed.sum->restore(CheckpointReader(writer.encode(), "checkpoint"));
    resumed.open(version + 1, {0, 1, 2, 3});
    EXPECT_EQ(resumed.holders.empty(), version == 1);
  }
}

}  // namespace
}  // namespace gossamer
