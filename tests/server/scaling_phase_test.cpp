#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/error.h"
#include "core/notes/feature_sums.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

template <class T>
const T* find_in(const Actions& actions) {
  for (const Action& action : actions) {
    if (const auto* found = std::get_if<T>(&action)) return found;
  }
  return nullptr;
}

// Three clients with a feature each; two take part in a round.
class Scaling : public ::testing::Test {
 protected:
  Scaling() { coordinator_ = make({}); }

  static std::unique_ptr<Coordinator> make(std::vector<float> scale) {
    const Options options =
        server_options({{"data.clients", "3"}, {"cohort.size", "2"}, {"run.rounds", "3"}});
    return phased_coordinator(options, std::move(scale));
  }
  void join_all(Seconds now = 0) {
    for (ClientId client = 0; client < 3; ++client) actions_ = coordinator_->joined(client, now);
  }
  void answer(ClientId client, std::int64_t task, Seconds now, const std::vector<float>& examples = {}) {
    CompressedUpdate update;
    update.info.client = client;
    update.info.round = 1;
    update.info.notes.set(AnswerNote{task});
    FeatureSums sums(1);
    for (const float example : examples) sums.add(std::array{example});
    if (task == WorkTerms::kMeasure) update.content = sums.encode();
    actions_ = coordinator_->arrived(update, now);
  }
  void agree() {
    join_all();
    answer(0, WorkTerms::kMeasure, 1, {1, 3});
    answer(1, WorkTerms::kMeasure, 1, {5});
    answer(2, WorkTerms::kMeasure, 1, {7});
    for (ClientId client = 0; client < 3; ++client) answer(client, WorkTerms::kScale, 2);
  }
  const SendModel& sent() const { return *find_in<SendModel>(actions_); }

  std::unique_ptr<Coordinator> coordinator_;
  Actions actions_;
};

TEST_F(Scaling, AllMeasureAndAreToldBeforeTheFirstModel) {
  join_all();
  ASSERT_EQ(actions_.size(), 1U);
  EXPECT_EQ(sent().terms.task, WorkTerms::kMeasure);
  EXPECT_THAT(sent().clients, ElementsAre(0, 1, 2));
  answer(2, WorkTerms::kMeasure, 1, {7});
  answer(0, WorkTerms::kMeasure, 1, {1, 3});
  EXPECT_THAT(actions_, IsEmpty());
  answer(1, WorkTerms::kMeasure, 1, {5});
  // Of 1, 3, 5 and 7 the mean is 4 and the variance 5.
  ASSERT_NE(find_in<Scaled>(actions_), nullptr);
  EXPECT_THAT(find_in<Scaled>(actions_)->scale, ElementsAre(4, ::testing::FloatEq(2.236068F)));
  EXPECT_EQ(sent().terms.task, WorkTerms::kScale);
  EXPECT_THAT(values_of(sent()), ElementsAre(4, ::testing::FloatEq(2.236068F)));
  answer(0, WorkTerms::kScale, 2);
  answer(1, WorkTerms::kScale, 2);
  EXPECT_THAT(actions_, IsEmpty());
  answer(2, WorkTerms::kScale, 3);
  EXPECT_EQ(sent().terms.task, WorkTerms::kTrain);
  EXPECT_EQ(sent().clients.size(), 2U);
  EXPECT_EQ(sent().since, 3) << "no client has worked on it before";
}

TEST_F(Scaling, WhoComesBackIsAskedAgain) {
  join_all();
  actions_ = coordinator_->joined(1, 1);
  ASSERT_NE(find_in<SendModel>(actions_), nullptr);
  EXPECT_EQ(sent().terms.task, WorkTerms::kMeasure);
  EXPECT_THAT(sent().clients, ElementsAre(1));
}

TEST_F(Scaling, WhoComesLaterIsToldTheSame) {
  agree();
  const std::vector<ClientId> cohort = sent().clients;
  coordinator_->left(cohort[0], "gone", 3);
  actions_ = coordinator_->joined(cohort[0], 4);
  ASSERT_NE(find_in<SendModel>(actions_), nullptr);
  EXPECT_EQ(sent().terms.task, WorkTerms::kScale);
  EXPECT_THAT(sent().clients, ElementsAre(cohort[0]));
  EXPECT_THAT(values_of(sent()), ElementsAre(4, ::testing::FloatEq(2.236068F)));
  answer(cohort[0], WorkTerms::kScale, 5);
  EXPECT_EQ(sent().terms.task, WorkTerms::kTrain) << "it takes part in the open round";
}

TEST_F(Scaling, ARestartKeepsTheScale) {
  agree();
  CheckpointWriter writer;
  coordinator_->save(writer);
  const ByteBuffer bytes = writer.encode();
  coordinator_ = make({});
  coordinator_->restore(CheckpointReader(bytes, "test"));
  join_all();
  EXPECT_EQ(sent().terms.task, WorkTerms::kScale);
  EXPECT_THAT(values_of(sent()), ElementsAre(4, ::testing::FloatEq(2.236068F)));
  // So does a configuration that has it.
  coordinator_ = make({2, 1});
  join_all();
  EXPECT_THAT(values_of(sent()), ElementsAre(2, 1));
}

TEST_F(Scaling, WithoutSumsTheRunEnds) {
  join_all();
  for (ClientId client = 0; client < 3; ++client) {
    CompressedUpdate rubbish = update_of(client, 1, {1, 2});
    rubbish.info.notes.set(AnswerNote{WorkTerms::kMeasure});
    actions_ = coordinator_->arrived(rubbish, 1);
  }
  EXPECT_NE(find_in<Refuse>(actions_), nullptr);
  ASSERT_NE(find_in<Finish>(actions_), nullptr);
  EXPECT_FALSE(find_in<Finish>(actions_)->success);
}

}  // namespace
}  // namespace gossamer
