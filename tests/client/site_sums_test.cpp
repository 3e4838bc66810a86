// The clients' half of secure aggregation, against a server that lies.
#include <gmock/gmock.h>

#include "core/error.h"
#include "core/metrics/named_metrics.h"
#include "tests/client/lying_server.h"
#include "tests/core/temporary_folder.h"

namespace gossamer::sessions {
namespace {

using secure_sum::SumServer;
using ::testing::HasSubstr;
using ::testing::Not;

std::string why_declined(const secure_sum::Bytes& answer) {
  return reason_of_decline(answer).value_or("it has answered");
}

class Lies : public ::testing::TestWithParam<bool> {
 protected:
  const TemporaryFolder folder_;
  LyingServer server_{folder_ / "sites", GetParam()};
};
INSTANTIATE_TEST_SUITE_P(WithoutAndWithRoster, Lies, ::testing::Bool());

// The control of the tests below: if all but one update are zeros, an honest sum shows that one.
TEST_P(Lies, NoneAndTheSumIsRightThoughClientsRestartAfterEachStep) {
  SumServer sum = server_.begin(server_.terms({1, 0}));
  for (int step = 0; step < 2; ++step) {
    ASSERT_TRUE(server_.step(sum));
    server_.restart_all();
  }
  for (const ClientId client : sum.asked()) server_.ask(sum, client);
  server_.restart_all();
  EXPECT_EQ(server_.mask(sum, {}, 3), 0);
  server_.restart_all();
  EXPECT_TRUE(server_.reads_update(sum));
}

TEST_P(Lies, AnotherOrderForOneClientSpoilsTheSum) {
  const std::vector<Order> orders{{.model = kStep},
                                  {.bounds = SumBounds(layout()->tensors().size(), {1, true})},
                                  {.terms = {.steps = 3}},
                                  {.terms = {.model_round = 2}}};
  for (std::size_t i = 0; i < orders.size(); ++i) {
    LyingServer server(folder_ / std::to_string(i), GetParam(), {{"client.state_dir", ""}});
    SumServer sum = server.prepare(server.terms({1, 0}));
    EXPECT_EQ(server.mask(sum, orders[i]), 0);
    EXPECT_FALSE(server.reads_update(sum));
  }
}

TEST_P(Lies, AnotherScaleForOneClientSpoilsTheSum) {
  for (ClientId client = 0; client < LyingServer::kClients; ++client) {
    const Parcel scale = request(client, 1, {.task = WorkTerms::kScale}, client == 0 ? kStep : kModel);
    ASSERT_TRUE(server_.site(client).host.open(scale));
  }
  SumServer sum = server_.prepare(server_.terms({1, 0}));
  EXPECT_EQ(server_.mask(sum), 0);
  EXPECT_FALSE(server_.reads_update(sum));
}

// A foreign loop takes the order of its tensors from the server, so equal bytes may be another model.
TEST_P(Lies, AnotherOrderOfTensorsForOneClientSpoilsTheSum) {
  const auto in_order = [](const char* first, const char* second) {
    return std::make_shared<const ParameterLayout>(std::vector<TensorSpec>{
        {first, {2}, 0, 0, TensorRole::parameter}, {second, {2}, 0, 0, TensorRole::parameter}});
  };
  for (const bool lies : {false, true}) {
    LyingServer server(folder_ / std::to_string(lies), GetParam(), {{"client.state_dir", ""}});
    for (ClientId client = 0; client < LyingServer::kClients; ++client)
      server.restart(client, {}, lies && client == 0 ? in_order("b", "a") : in_order("a", "b"));
    SumServer sum = server.prepare(server.terms({1, 0}));
    EXPECT_EQ(server.mask(sum), 0);
    EXPECT_EQ(server.reads_update(sum), !lies);
  }
}

TEST_P(Lies, AnotherLearningRateForOneClientKeepsItOut) {
  server_.restart(0, {{"client.lr", "0.37"}});
  EXPECT_THAT(why_declined(server_.ask(server_.begin(server_.terms({1, 0})), 0)), HasSubstr("another run"));
}

TEST_P(Lies, ASecondListOfSurvivorsGetsNoAnswerAlsoAfterARestart) {
  SumServer with = server_.prepare(server_.terms({1, 0})), without = with;
  server_.mask(with);
  server_.mask(without, {}, 0);
  ASSERT_EQ(without.survivors().size(), 5U);
  ASSERT_TRUE(server_.reads_update(with));
  for (int restarts = 0; restarts < 2; ++restarts) {
    for (const ClientId client : without.asked())
      EXPECT_THAT(why_declined(server_.ask(without, client)), HasSubstr("unexpected question"));
    server_.restart_all();
  }
}

TEST_P(Lies, TheSameModelAgainWithoutOneClientIsDeclinedAlsoAfterARestart) {
  SumServer first = server_.prepare(server_.terms({1, 0}));
  server_.mask(first);
  ASSERT_TRUE(server_.reads_update(first));
  const std::vector<ClientId> others{1, 2, 3, 4, 5};
  SumServer next_round = server_.prepare(server_.terms({2, 0}, others));
  EXPECT_EQ(server_.mask(next_round), 5);

  server_.restart_all();
  EXPECT_THAT(why_declined(server_.ask(server_.begin(server_.terms({1, 0}, others)), 1)),
              HasSubstr("expected one after"));
  SumServer same_round = server_.prepare(server_.terms({2, 1}, others));
  EXPECT_THAT(why_declined(bytes_in(server_.train(1, 2, kStep))), HasSubstr("a second secure aggregation"));
  EXPECT_EQ(server_.mask(same_round), 5);
}

TEST_P(Lies, NoSecondVectorGoesUnderOneMask) {
  server_.prepare(server_.terms({1, 0}));
  const auto first = bytes_in(server_.train(0, 1, kStep));
  ASSERT_FALSE(reason_of_decline(first));
  EXPECT_EQ(bytes_in(server_.train(0, 1, kModel)), first);
  server_.restart(0);
  EXPECT_THAT(why_declined(bytes_in(server_.train(0, 1, kModel))), HasSubstr("another vector"));
  EXPECT_EQ(bytes_in(server_.train(0, 1, kStep)), first);
}

TEST_P(Lies, AnUpdateLeavesOnlyUnderAMaskOfItsRound) {
  EXPECT_FALSE(server_.site(0).host.open(request(0, 1))) << "a plain request";
  EXPECT_THAT(why_declined(bytes_in(server_.train(0, 1, kStep))), HasSubstr("no shares"));
  server_.prepare(server_.terms({1, 0}));
  EXPECT_THAT(why_declined(bytes_in(server_.train(0, 2, kStep))), HasSubstr("another round"));
  int calls = 0;
  server_.site(0).journey.handle(kPhase, echo(calls));
  EXPECT_THAT(server_.site(0).host.open(request(0, 1, {.task = kPhase})).fault().reason,
              HasSubstr("no secure aggregation takes"));
  EXPECT_EQ(calls, 0);
}

TEST_P(Lies, ASitesOwnDemandsBind) {
  server_.restart(0, {{"privacy.least_cohort", "5"}, {"cohort.min_size", "3"}});
  const auto answer = [&](const secure_sum::Terms& terms, ClientId client) {
    return why_declined(server_.ask(server_.begin(terms), client));
  };
  const secure_sum::Terms small = server_.terms({1, 0}, {0, 1, 2, 3});
  EXPECT_THAT(answer(small, 0), HasSubstr("this site expects at least 5"));
  EXPECT_EQ(answer(small, 1), "it has answered");
  secure_sum::Terms lossy = server_.terms({2, 0});
  ++lossy.lost;
  EXPECT_THAT(answer(lossy, 1), HasSubstr("lost clients: this site expects at most 1"));
}

// Without a roster the ring of neighbours relies on one list for all.
TEST(SiteSums, WithARosterTwoListsForTwoHalvesOpenNeitherSum) {
  const TemporaryFolder folder;
  LyingServer server(folder.path(), true);
  SumServer with = server.prepare(server.terms({1, 0})), without = with;
  server.mask(with);
  server.mask(without, {}, 0);
  for (ClientId client = 0; client < LyingServer::kClients; ++client) {
    SumServer& told = client < 3 ? with : without;
    ASSERT_FALSE(told.take(client, server.ask(told, client)));
  }
  for (SumServer* sum : {&with, &without}) {
    server.restart_all();
    EXPECT_FALSE(server.step(*sum)) << "the other half is asked too";
  }
}

TEST(SiteSums, KeysThatAreNotInTheRosterAreDeclined) {
  const TemporaryFolder folder;
  LyingServer server(folder / "sites", true), impostors(folder / "impostors", true);
  SumServer sum = server.begin(server.terms({1, 0})), forged = impostors.begin(server.terms({1, 0}));
  ASSERT_TRUE(server.step(sum));
  ASSERT_TRUE(impostors.step(forged));
  // The question ends with a record per client; only that of client 0 stays.
  secure_sum::Bytes question = sum.question(0);
  const secure_sum::Bytes others = forged.question(0);
  constexpr std::size_t kForged = 5 * (sizeof(secure_sum::Advert) + sizeof(secure_sum::Signature));
  std::copy(others.end() - kForged, others.end(), question.end() - kForged);
  EXPECT_THAT(why_declined(server.ask(0, 1, question)), HasSubstr("keys without the signature of client 1"));

  secure_sum::Terms unsigned_terms = server.terms({2, 0});
  unsigned_terms.threat = secure_sum::Threat::curious;
  EXPECT_THAT(why_declined(server.ask(SumServer(secure_sum::Context::of(unsigned_terms).value()), 0)),
              HasSubstr("this site has a roster"));
  EXPECT_THROW(
      server.restart(0, {{"client.id", "0"}, {"security.signing_key", (server.folder / "1.sign").string()}}),
      ConfigError);
}

TEST(SiteSums, WithoutAFolderARestartedClientLeavesItsSumAndJoinsTheNext) {
  const TemporaryFolder folder;
  LyingServer server(folder.path(), false, {{"client.state_dir", ""}});
  SumServer first = server.prepare(server.terms({1, 0}));
  server.restart(3);
  EXPECT_EQ(server.mask(first), 1);
  EXPECT_TRUE(server.reads_update(first));
  server.prepare(server.terms({2, 0}));
  EXPECT_FALSE(reason_of_decline(bytes_in(server.train(3, 2, kStep, {.model = kStep}))));
}

TEST(SiteSums, ADamagedRecordIsNotForgotten) {
  const TemporaryFolder folder;
  LyingServer server(folder.path(), false);
  const SumServer sum = server.prepare(server.terms({1, 0}));
  const std::filesystem::path own = server.folder / "state/secure-0";
  EXPECT_EQ(std::filesystem::status(own).permissions(), std::filesystem::perms::owner_all);
  for (const auto& file : std::filesystem::directory_iterator(own))
    std::filesystem::resize_file(file, file.file_size() / 2);
  server.restart(0);
  EXPECT_THROW(server.ask(sum, 0), FileError);
}

TEST(SiteSums, NoAnswerLeavesBeforeItIsStored) {
  const TemporaryFolder folder;
  LyingServer server(folder.path(), false);
  SumServer sum = server.prepare(server.terms({1, 0}));
  server.mask(sum);
  const FullDisk full(100);
  EXPECT_THROW(server.ask(sum, 0), RunError);
  EXPECT_THROW(server.ask(sum, 0), RunError) << "also if it is asked again";
}

TEST(SiteSums, HelloHeaderAndFailureTellNothingOfTheData) {
  const TemporaryFolder folder;
  LyingServer server(folder.path(), false);
  server.prepare(server.terms({1, 0}));
  Update update = update_of();
  update.info.train_loss = 0.7;
  update.info.samples = 30;
  set_named_metrics(update.info.notes, {{"recall", {1, 2}}});
  ClientHost& host = server.site(0).host;
  const FrameHeader header = host.close(work_in(server.open(0, 1)), std::move(update)).value().header();
  EXPECT_EQ(std::tuple(header.weight, header.train_loss, header.samples), std::tuple(1, 0, 0));
  EXPECT_TRUE(header.notes.bytes().empty());
  EXPECT_EQ(host.hello_of(0).examples, 0);

  const Fault failure{FaultKind::failed, "row 17 of patients.csv"};
  EXPECT_THAT(server.site(1).host.close(work_in(server.open(1, 1)), failure).fault().reason,
              Not(HasSubstr("patients")));
}

TEST(SiteSums, TheBudgetOfDistributedNoiseOutlivesTheProcess) {
  const Keys keys = private_keys({{"privacy.placement", "distributed"}, {"privacy.target_epsilon", "6"}});
  const auto releases = [&](bool restarts) {
    const TemporaryFolder folder;
    LyingServer server(folder.path(), false, keys);
    Round round = 1;
    for (; round < 30; ++round) {
      server.prepare(server.terms({round, 0}));
      const auto opened = server.open(0, round);
      if (!opened) {
        EXPECT_THAT(opened.fault().reason, HasSubstr("privacy.target_epsilon"));
        break;
      }
      EXPECT_FALSE(reason_of_decline(bytes_in(server.train(0, round, kStep))));
      if (!restarts) continue;
      server.restart(0);
      static_cast<void>(server.open(0, round));  // a request costs nothing
    }
    EXPECT_TRUE(server.open(1, round)) << "another client has its own";
    return round - 1;
  };
  const Round allowed = releases(false);
  EXPECT_GT(allowed, 1);
  EXPECT_LT(allowed, 9);
  EXPECT_EQ(releases(true), allowed);
}

}  // namespace
}  // namespace gossamer::sessions
