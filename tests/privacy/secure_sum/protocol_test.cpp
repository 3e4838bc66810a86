#include <gmock/gmock.h>

#include "core/error.h"
#include "tests/privacy/secure_sum/fleet.h"

namespace gossamer::secure_sum {
namespace {

using testing::HasSubstr;

void expect_sums_under_sampled_losses(Threat threat, int rounds) {
  Fleet fleet(threat == Threat::curious ? kLeastRingClients : 30, 3, 10, threat);
  EXPECT_EQ(fleet.context().plan().neighbours < 29, threat == Threat::curious);
  std::mt19937 random(3);
  for (int round = 0; round < rounds; ++round, fleet.next_round()) {
    std::vector<ClientId> order = fleet.terms.cohort, survivors;
    std::shuffle(order.begin(), order.end(), random);
    order.resize(round % 2 == 0 ? 10 : random() % 10);
    std::map<ClientId, Step> lost;
    for (const ClientId client : order) lost[client] = static_cast<Step>(random() % kSteps);
    for (const ClientId client : fleet.terms.cohort)
      if (!lost.contains(client) || lost[client] > Step::mask) survivors.push_back(client);
    fleet.terms.shape.bits = 32 - round * 4 % 31;
    SumServer server = fleet.new_server();
    ASSERT_EQ(reason_of(fleet.run(server, Step::done, lost)), "");
    ASSERT_EQ(server.survivors(), survivors);
    ASSERT_EQ(server.sum(), fleet.plain_sum(survivors));
  }
}

TEST(SecureSum, IsExactOnTheRingIfUpToAFifthAreLostAtAnySteps) {
  expect_sums_under_sampled_losses(Threat::curious, 20);
}

TEST(SecureSum, IsExactWithARosterIfUpToAThirdAreLostAtAnySteps) {
  expect_sums_under_sampled_losses(Threat::lying, 8);
}

// 0.5, -1.25 and 0.3 at a scale of 256.
TEST(SecureSum, AddsNegativeFixedPointNumbers) {
  Fleet fleet(3, 0, 0, Threat::curious, {1, 16, 0});
  fleet.vectors = {{5, {{128}}}, {8, {{65216}}}, {11, {{77}}}};
  SumServer server = fleet.new_server();
  ASSERT_EQ(reason_of(fleet.run(server)), "");
  EXPECT_EQ(server.sum(), Residues{{65421}});
}

TEST(SecureSum, AddsLongVectorsAndTotalsAlone) {
  for (const Shape shape : {Shape{5000, 16, 0}, Shape{5000, 21, 3}, Shape{0, 32, 4}}) {
    Fleet fleet(4, 0, 1, Threat::curious, shape);
    SumServer server = fleet.new_server();
    ASSERT_EQ(reason_of(fleet.run(server, Step::done, {{8, Step::mask}})), "");
    EXPECT_EQ(server.sum(), fleet.plain_sum({5, 11, 14}));
  }
}

TEST(SecureSum, IsGivenUpBelowTheThresholdAndTheNextRoundSucceeds) {
  Fleet fleet(7, 1, 2, Threat::lying);
  for (const Step step : {Step::advertise, Step::share, Step::mask, Step::consistency, Step::unmask}) {
    SumServer abandoned = fleet.new_server();
    EXPECT_THAT(reason_of(fleet.run(abandoned, Step::done, {{5, step}, {8, step}, {11, step}})),
                testing::AllOf(HasSubstr(name_of(step)), HasSubstr("expected at least 5")));
    EXPECT_EQ(abandoned.step(), Step::given_up);
    EXPECT_THROW(abandoned.sum(), RunError);
    ++fleet.terms.id.round;
    if (step == Step::unmask) fleet.model = model_digest(1, {}, {});
    SumServer next = fleet.new_server();
    ASSERT_EQ(reason_of(fleet.run(next)), "");
    EXPECT_EQ(next.sum(), fleet.plain_sum(fleet.terms.cohort));
    fleet.next_round();
  }
}

TEST(SecureSum, ClientsRestartAndRepeatAroundEveryMessageWithinTheLimits) {
  for (const Threat threat : {Threat::curious, Threat::lying}) {
    Fleet fleet(5, 1, 1, threat);
    SumServer server = fleet.new_server();
    while (server.is_open()) {
      for (const ClientId client : server.asked()) {
        if (client == 11 && server.step() == Step::mask) continue;
        const Bytes question = server.question(client), answer = fleet.ask(client, question).value();
        EXPECT_LE(question.size(), most_question_bytes(server.step(), 5));
        EXPECT_LE(answer.size(), most_answer_bytes(server.step(), 5, fleet.terms.shape));
        fleet.restart(client);
        ASSERT_EQ(server.question(client), question);
        ASSERT_EQ(fleet.ask(client, question).value(), answer);
        ASSERT_EQ(reason_of(server.take(client, answer)), "");
        ASSERT_THAT(reason_of(server.take(client, answer)), HasSubstr("a second answer"));
      }
      ASSERT_EQ(reason_of(server.close_step()), "");
    }
    EXPECT_EQ(server.sum(), fleet.plain_sum({5, 8, 14, 17}));
  }
}

TEST(SecureSum, DamagedOrForeignStateIsRefused) {
  Fleet fleet(4, 0, 1, Threat::curious);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::unmask));
  SecretBytes of_client = fleet.clients.at(5).save();
  EXPECT_THROW(fleet.new_client(8).restore(of_client), FileError);
  EXPECT_THROW(SumClient(5, {.run = 78}).restore(of_client), FileError);
  EXPECT_THROW(fleet.new_client(5).restore({}), FileError);
  fleet.next_round();
  of_client[20] ^= std::byte{1};
  EXPECT_THROW(fleet.new_client(5).restore(of_client), FileError);
}

TEST(SecureSum, AStoredRingOfASmallCohortIsLeftAndItsRoundRemembered) {
  Fleet fleet(10, 1, 2, Threat::curious);
  // As commit 1b86fe9 stored it: the terms, and fewer bytes than the full graph's peers take.
  SecretBytes state;
  put(state, ClientId{5}, fleet.rules.run, fleet.terms.id, SpentModels{}, fleet.context().encoded(),
      Bytes(900));
  put_checksum(state, "client's state");
  SumClient client = fleet.new_client(5);
  client.restore(state);
  EXPECT_EQ(client.context(), nullptr);
  EXPECT_THAT(reason_of(client.answer(fleet.new_server().question(5))), HasSubstr("expected one after"));
  fleet.next_round();
  EXPECT_TRUE(client.answer(fleet.new_server().question(5)));
}

TEST(SecureSum, MessagesOfAWrongLengthOrHeaderChangeNothing) {
  for (const Threat threat : {Threat::curious, Threat::lying}) {
    Fleet fleet(4, 0, 1, threat);
    SumServer server = fleet.new_server();
    const auto spoilt = [](const Bytes& message) {
      std::vector<Bytes> all(4, message);
      all[0].push_back({});
      for (const int byte : {0, 1, 2}) all[1 + byte][byte] ^= std::byte{1};
      for (std::size_t length = 0; length < message.size(); ++length)
        all.emplace_back(message.begin(), message.begin() + length);
      return all;
    };
    while (server.is_open()) {
      const Bytes question = server.question(5);
      const SumServer before = server;
      const SecretBytes of_client = fleet.clients.at(5).save();
      for (const Bytes& bad : spoilt(question)) ASSERT_FALSE(fleet.ask(5, bad));
      ASSERT_EQ(fleet.clients.at(5).save(), of_client);
      const Bytes answer = fleet.ask(5, question).value();
      for (const Bytes& bad : spoilt(answer)) ASSERT_TRUE(server.take(5, bad));
      ASSERT_TRUE(server.take(6, answer));
      ASSERT_TRUE(server == before);
      ASSERT_EQ(reason_of(fleet.run(server, step_after(server.step(), server.context()))), "");
    }
    EXPECT_EQ(server.sum(), fleet.plain_sum(fleet.terms.cohort));
  }
}

TEST(SecureSum, ALateVectorOrOneForAnotherModelStaysOut) {
  Fleet fleet(6, 0, 2, Threat::curious);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::mask));
  fleet.other_models[8] = model_digest(1, {}, {});
  EXPECT_THAT(reason_of(server.take(8, fleet.ask(8, server.question(8)).value())),
              HasSubstr("another model"));
  const Bytes late = fleet.ask(5, server.question(5)).value();
  ASSERT_FALSE(fleet.run(server, Step::unmask, {{5, Step::mask}, {8, Step::mask}}));
  EXPECT_TRUE(server.take(5, late));
  ASSERT_FALSE(fleet.run(server));
  EXPECT_EQ(server.sum(), fleet.plain_sum({11, 14, 17, 20}));
}

TEST(SecureSum, AWrongShareGivesNoSum) {
  for (const Position owner : {0, 1}) {  // a survivor, and a lost client
    Fleet fleet(4, 0, 1, Threat::curious);
    SumServer server = fleet.new_server();
    ASSERT_FALSE(fleet.run(server, Step::unmask, {{8, Step::mask}}));
    for (const ClientId client : server.asked()) {
      Bytes answer = fleet.ask(client, server.question(client)).value();
      answer[sizeof(Header) + owner * sizeof(Share)] ^= std::byte{client == 5};
      server.take(client, answer);
    }
    EXPECT_THAT(reason_of(server.close_step()), HasSubstr("the shares do not give"));
    EXPECT_THROW(server.sum(), RunError);
  }
}

TEST(SecureSum, OneMaskNeverHidesTwoVectors) {
  Fleet fleet(3, 0, 0, Threat::curious);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::mask));
  ASSERT_TRUE(fleet.ask(5, server.question(5)));
  fleet.restart(5);
  ++fleet.vectors[5].values[0];
  EXPECT_THAT(reason_of(fleet.ask(5, server.question(5))), HasSubstr("another vector"));
  fleet.vectors[8].values.pop_back();
  EXPECT_THAT(reason_of(fleet.ask(8, server.question(8))), HasSubstr("expected 36 values"));
}

TEST(SecureSum, ASitesOwnRulesBind) {
  const Fleet fleet(20, 2, 4, Threat::curious);
  const Bytes question = fleet.new_server().question(5);
  const auto refusal = [&](SiteRules rules) { return reason_of(SumClient(5, rules).answer(question)); };
  EXPECT_EQ(refusal({77, 16, 0.1, 0.2}), "");
  EXPECT_EQ(refusal({78, 16, 0.1, 0.2}), "a secure aggregation of another run");
  EXPECT_EQ(refusal({77, 17, 0.1, 0.2}),
            "a secure aggregation with 16 survivors: this site expects at least 17");
  EXPECT_THAT(refusal({77, 16, 0.15, 0.2}), HasSubstr("2 colluding clients: this site expects at least 3"));
  EXPECT_THAT(refusal({77, 16, 0.1, 0.2, 4}), HasSubstr("2 colluding clients: this site expects at least 4"));
  EXPECT_THAT(refusal({77, 16, 0.1, 0.15}), HasSubstr("4 lost clients: this site expects at most 3"));
  EXPECT_EQ(reason_of(SumClient(6, fleet.rules).answer(question)), "a cohort without this client");
}

// Chi-squared with 255 degrees of freedom leaves 110 to 480 by chance less than once in 10^14.
TEST(SecureSum, AMaskedVectorOfZerosIsUniform) {
  Fleet fleet(3, 0, 0, Threat::curious, {100'000, 12, 10'000});
  fleet.vectors[5] = Residues::zeros(fleet.terms.shape);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::mask));
  const Bytes answer = fleet.ask(5, server.question(5)).value();
  const ByteSpan vector = ByteSpan(answer).last(fleet.terms.shape.bytes());
  for (const ByteSpan part : {vector.first(150'000), vector.last(80'000)}) {
    std::array<double, 256> counts{};
    for (const std::byte byte : part) ++counts[std::to_integer<std::size_t>(byte)];
    const double expected = static_cast<double>(part.size()) / 256;
    double chi_squared = 0;
    for (const double count : counts) chi_squared += (count - expected) * (count - expected) / expected;
    EXPECT_THAT(chi_squared, testing::AllOf(testing::Gt(110), testing::Lt(480)));
  }
}

TEST(SecureSum, APlantedPatternIsInNoMessageOrState) {
  Fleet fleet(3, 0, 0, Threat::lying, {8, 32, 1});
  const std::uint64_t pattern = 0x5ec2e7115ec2e711;
  fleet.vectors[5] = {std::vector<std::uint32_t>(8, 0x5ec2e711), {pattern}};
  const auto has_pattern = [&](ByteSpan bytes) { return holds_bytes(bytes, bytes_of(pattern)); };
  ASSERT_TRUE(has_pattern(bytes_of(fleet.vectors[5].values)));
  for (SumServer server = fleet.new_server(); server.is_open(); server.close_step())
    for (const ClientId client : server.asked()) {
      const Bytes answer = fleet.ask(client, server.question(client)).value();
      ASSERT_FALSE(server.take(client, answer));
      EXPECT_FALSE(has_pattern(answer) || has_pattern(fleet.clients.at(5).save()));
    }
}

}  // namespace
}  // namespace gossamer::secure_sum
