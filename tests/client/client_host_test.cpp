// A host with its AnswerBook and StateKeeper.
#include "client/session/client_host.h"

#include <gmock/gmock.h>

#include "tests/client/session_support.h"
#include "tests/core/temporary_folder.h"

namespace gossamer::sessions {
namespace {

struct Hosted {
  explicit Hosted(const Keys& keys = {}, bool keeps_state = false)
      : options(options_of(keys)),
        journey(options, layout(), {.trainer_keeps_state = keeps_state}),
        host(options, journey, {.examples = [](ClientId) { return 10.0; }}) {}

  // The state and the update count the client's rounds of training.
  float count(Round round, ClientId client = 0) {
    const Assignment work = work_in(host.open(request(client, round)));
    TrainingState& state = work.state->training;
    state.try_emplace(Kept::steps, 1, 0.0F);
    return floats_in(host.close(work, update_of(Floats(4, ++state[Kept::steps][0]))).value().first)[0];
  }

  Options options;
  Journey journey;
  ClientHost host;
};

TEST(ClientHost, RepeatsAnUpdateWithItsNoise) {
  Hosted site(private_keys());
  const Parcel first = site.host.close(work_in(site.host.open(request(0, 1))), update_of()).value();
  const Parcel again = answer_in(site.host.open(request(0, 1, {}, kStep)));
  EXPECT_EQ(again.first.payload.bytes.data(), first.first.payload.bytes.data());
  EXPECT_EQ(site.host.hello_of(0).held, 1);
  EXPECT_EQ(site.host.hello_of(1).held, 0);
}

TEST(ClientHost, APrivateHelloTellsNothingOfTheSite) {
  EXPECT_EQ(Hosted().host.hello_of(0).examples, 10);
  const Hello hello = Hosted(private_keys()).host.hello_of(0);
  EXPECT_EQ(hello.examples, 0);
  EXPECT_EQ(hello.processors, 0);
  EXPECT_EQ(hello.memory_bytes, 0U);
}

TEST(ClientHost, EachClientKeepsToItsBudget) {
  Hosted site(private_keys({{"privacy.target_epsilon", "5"}}));
  Round round = 1;
  while (round < 100 && site.host.open(request(0, round))) ++round;
  ASSERT_GT(round, 1);
  ASSERT_LT(round, 100);
  EXPECT_THAT(site.host.open(request(0, round)).fault().reason, ::testing::HasSubstr("target_epsilon"));
  EXPECT_TRUE(site.host.open(request(1, round)));
}

TEST(ClientHost, RepeatsAnAnswerOnlyForTheSameQuestion) {
  Hosted site;
  int calls = 0;
  site.journey.handle(kPhase, echo(calls));
  const auto ask = [&](ClientId client, Round round, std::int64_t poll, const Floats& point) {
    const Parcel question = request(client, round, {.task = kPhase, .steps = poll}, point);
    EXPECT_EQ(floats_in(answer_in(site.host.open(question)).first), point);
    return calls;
  };
  EXPECT_EQ(ask(0, 1, 0, kModel), 1);
  EXPECT_EQ(ask(0, 1, 0, kModel), 1);
  EXPECT_EQ(ask(0, 1, 0, kStep), 2);
  EXPECT_EQ(ask(0, 1, 1, kStep), 3);
  EXPECT_EQ(ask(1, 1, 1, kStep), 4);
  EXPECT_EQ(ask(0, 2, 1, kStep), 5);
  ASSERT_TRUE(site.host.close(work_in(site.host.open(request(0, 2))), update_of()));
  EXPECT_EQ(ask(0, 2, 1, kStep), 6) << "training may have changed the state";
  EXPECT_EQ(floats_in(answer_in(site.host.open(request(0, 2))).first), kStep) << "the update is still there";
}

TEST(ClientHost, StatesFollowAServerThatGoesBackToItsCheckpoint) {
  Hosted site({{"server.checkpoint_every", "2"}}, true);
  site.host.states().prepare_for_restarts();
  for (Round round = 1; round <= 4; ++round) EXPECT_EQ(site.count(round), static_cast<float>(round));
  EXPECT_EQ(site.count(3), 3);
}

TEST(ClientHost, FreesAnUpdateForALaterModelAndTrainsItsRoundAgainFromTheEarlierState) {
  Hosted site({{"server.checkpoint_every", "2"}}, true);
  site.host.states().prepare_for_restarts();
  for (Round round = 1; round <= 3; ++round) site.count(round);
  site.host.answers().free_outdated_update(request(0, 3).header());
  site.host.answers().free_outdated_update(request(1, 4).header());
  EXPECT_EQ(site.host.hello_of(0).held, 3);
  site.host.answers().free_outdated_update(request(0, 4).header());
  EXPECT_EQ(site.host.hello_of(0).held, 0);
  EXPECT_EQ(site.count(3), 3);
}

TEST(ClientHost, StatesOutliveTheProcessInTheirFolder) {
  const TemporaryFolder folder;
  const Keys keys{{"client.state_dir", (folder / "states").string()}};
  Hosted first(keys, true);
  for (Round round = 1; round <= 3; ++round) first.count(round);

  Hosted second(keys, true);
  EXPECT_EQ(second.host.states().after(0, 3)->training.at(Kept::steps).at(0), 3);
  EXPECT_EQ(second.count(4), 4);
  EXPECT_EQ(second.count(4, 1), 1);
}

}  // namespace
}  // namespace gossamer::sessions
