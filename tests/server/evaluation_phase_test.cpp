#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/error.h"
#include "core/metrics/site_report.h"
#include "server/phases/evaluation.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using testing::ElementsAre;

const std::map<std::string, std::string> kByClients{
    {"server.evaluate", "clients"}, {"data.clients", "3"}, {"cohort.size", "2"}, {"run.rounds", "2"}};

class Evaluating : public testing::Test {
 protected:
  void start(std::map<std::string, std::string> more = {}) {
    more.insert(kByClients.begin(), kByClients.end());
    const Options options = server_options(more);
    coordinator_ = phased_coordinator(options);
    for (ClientId client = 0; client < 3; ++client) actions_ = coordinator_->joined(client, 0);
  }
  const SendModel& sent() const { return std::get<SendModel>(actions_.at(0)); }
  // The round's cohort answers; then the clients are asked for their accuracy.
  void train(Seconds now) {
    const SendModel send = sent();
    for (const ClientId client : send.clients)
      actions_ = coordinator_->arrived(update_of(client, send.round, {1}), now);
  }
  void answer(ClientId client, double correct, double count, Round round = 1, ByteBuffer payload = {}) {
    CompressedUpdate update;
    update.content.payload = SharedBytes::of(std::move(payload));
    update.info.client = client;
    update.info.round = round;
    update.info.notes.set(AnswerNote{WorkTerms::kEvaluate});
    update.info.notes.set(AccuracyReport{correct, count, count / 2});
    actions_ = coordinator_->arrived(update, 2);
  }

  std::unique_ptr<Coordinator> coordinator_;
  Actions actions_;
};

TEST_F(Evaluating, EveryClientIsAskedForTheNewModelBeforeTheCommit) {
  start();
  train(1);
  EXPECT_EQ(commit_in(actions_), nullptr);
  EXPECT_EQ(sent().terms.task, WorkTerms::kEvaluate);
  EXPECT_THAT(sent().clients, ElementsAre(0, 1, 2));
  EXPECT_THAT(values_of(sent()), ElementsAre(1));
  answer(0, 9, 10);
  answer(2, 10, 40);
  EXPECT_TRUE(actions_.empty());
  answer(2, 40, 40);  // a second answer
  answer(1, 0, 0);    // has nothing to test on
  const Commit* const commit = commit_in(actions_);
  ASSERT_NE(commit, nullptr);
  EXPECT_NEAR(commit->metrics.test_accuracy.value(), 19.0 / 50, 1e-12);
  EXPECT_NEAR(commit->metrics.test_loss.value(), 0.5, 1e-12);
  EXPECT_EQ(commit->metrics.client_accuracy, (std::map<ClientId, double>{{0, 0.9}, {2, 0.25}}));
  actions_ = coordinator_->committed(commit->metrics.test_accuracy, 3);
  EXPECT_EQ(sent().round, 2);
  EXPECT_EQ(sent().terms.task, WorkTerms::kTrain);
}

TEST_F(Evaluating, SitesKeepTheirNamesApartAndAnInvalidReportDoesNotCount) {
  start();
  train(1);
  const ByteBuffer report = SiteReport{"data\x1b", {2, 3, 4, {{3, 4, 3}, {1, 0, 0}}}}.encode();
  answer(0, 3, 4, 1, report);
  answer(1, 4, 4, 1, report);  // its classes add up to 3 correct labels
  answer(2, 3, 4, 1, report);
  EXPECT_EQ(std::get<Refuse>(actions_.at(0)).client, 1);
  ASSERT_NE(commit_in(actions_), nullptr);
  const RoundMetrics& metrics = commit_in(actions_)->metrics;
  EXPECT_EQ(metrics.absent_clients, 1);
  EXPECT_EQ(metrics.test_accuracy, 0.75);
  EXPECT_EQ(metrics.measures.balanced_accuracy, 0.5);
  ASSERT_EQ(metrics.sites.size(), 2U);
  EXPECT_EQ(metrics.sites[0].name, "data\\x1b (0)");
  EXPECT_EQ(metrics.sites[1].name, "data\\x1b (2)");
}

TEST_F(Evaluating, ClientsThatVanishAreNotWaitedFor) {
  start();
  train(1);
  answer(0, 1, 1);
  EXPECT_TRUE(coordinator_->left(1, "gone", 2).empty());
  actions_ = coordinator_->dropped(2, 1, 2);
  ASSERT_NE(commit_in(actions_), nullptr);
  EXPECT_EQ(commit_in(actions_)->metrics.client_accuracy.size(), 1U);
  coordinator_->committed(1, 2);
  EXPECT_FALSE(coordinator_->is_present(1)) << "heard after the commit";
  EXPECT_TRUE(coordinator_->is_present(2));
}

TEST_F(Evaluating, ADeadlineEndsItAndNotThatOfTheTraining) {
  start({{"cohort.deadline_s", "10"}});
  train(1);
  ASSERT_TRUE(sent().deadline);
  EXPECT_EQ(*sent().deadline, 11);
  EXPECT_TRUE(coordinator_->deadline(1, 10).empty());
  actions_ = coordinator_->deadline(1, 11);
  ASSERT_NE(commit_in(actions_), nullptr);
  EXPECT_EQ(commit_in(actions_)->metrics.test_accuracy, std::nullopt);
  EXPECT_THAT(std::get<Abandon>(actions_.at(0)).clients, ElementsAre(0, 1, 2));
}

TEST_F(Evaluating, RoundsWithoutEvaluationCommitAtOnce) {
  start({{"run.eval_every", "2"}});
  train(1);
  ASSERT_NE(commit_in(actions_), nullptr);
  actions_ = coordinator_->committed(std::nullopt, 1);
  train(2);
  EXPECT_EQ(commit_in(actions_), nullptr);
}

TEST(EvaluationByClients, IsRefusedWhereItWouldTellOrNotWork) {
  const auto with = [](const char* key, const char* value) {
    auto keys = kByClients;
    keys[key] = value;
    return server_options(keys);
  };
  EXPECT_NO_THROW(check_evaluation(server_options(kByClients)));
  EXPECT_THROW(check_evaluation(with("privacy.placement", "client")), ConfigError);
  EXPECT_THROW(check_evaluation(with("sync.mode", "async")), ConfigError);
  EXPECT_THROW(check_evaluation(with("topology.name", "ring")), ConfigError);
  EXPECT_THROW(check_evaluation(with("server.shards", "2")), ConfigError);
  EXPECT_THROW(check_evaluation(with("compression.down", "top_k")), ConfigError);
}

}  // namespace
}  // namespace gossamer
