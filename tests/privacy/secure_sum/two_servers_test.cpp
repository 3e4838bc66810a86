#include "privacy/secure_sum/two_servers.h"

#include <gmock/gmock.h>

#include "core/error.h"
#include "tests/privacy/secure_sum/fleet.h"

namespace gossamer::secure_sum {
namespace {

using testing::HasSubstr;

struct TwoServerFleet : Fleet {
  TwoServerFleet(std::uint32_t count, std::uint32_t lost, Threat threat) : Fleet(count, 0, lost, threat) {
    terms.scheme = Scheme::two_servers;
  }

  SecondServer new_second() const { return {secret, rules, 1000, roster}; }
  void restart_second() {
    const Bytes state = second.save();
    second = new_second();
    second.restore(state);
  }
  FirstServer new_first() const { return {context(), model, roster}; }
  Result<Bytes> answer(ClientId client, ByteSpan invitation) const {
    const TwoServerClient site{client, rules, second.public_key(),
                               roster ? std::optional(keys.at(client)) : std::nullopt};
    return site.answer(invitation, contribution(client));
  }
  FirstServer collect(const std::vector<ClientId>& from) const {
    FirstServer first = new_first();
    for (const ClientId client : from)
      EXPECT_EQ(reason_of(first.take(client, answer(client, first.invitation()).value())), "");
    return first;
  }
  Bytes question_for(const std::vector<ClientId>& from) const { return collect(from).close().value(); }

  Key secret = random_key();
  SecondServer second = new_second();
};

TEST(TwoServers, TheSumIsExactWithLossesAndRestartsWithinTheLimits) {
  std::mt19937 random(4);
  for (const Threat threat : {Threat::curious, Threat::lying}) {
    TwoServerFleet fleet(30, 10, threat);
    for (std::size_t lost = 0; lost <= 10; ++lost, fleet.next_round()) {
      fleet.terms.shape.bits = 32 - 3 * lost;
      std::vector<ClientId> survivors = fleet.terms.cohort;
      std::shuffle(survivors.begin(), survivors.end(), random);
      survivors.resize(30 - lost);
      FirstServer first = fleet.collect(survivors);
      const Bytes question = first.close().value(), masks = fleet.second.answer(question).value();
      fleet.restart_second();
      ASSERT_EQ(fleet.second.answer(question).value(), masks);
      ASSERT_EQ(first.finish(masks).value(), fleet.plain_sum(survivors));
      ASSERT_THAT(first.survivors(), testing::UnorderedElementsAreArray(survivors));

      const TwoServerLimits limits = two_server_limits(30, fleet.terms.shape);
      EXPECT_LE(first.invitation().size(), limits.invitation);
      EXPECT_LE(fleet.answer(5, first.invitation()).value().size(), limits.client_answer);
      EXPECT_LE(question.size(), limits.question);
      EXPECT_LE(masks.size(), limits.second_answer);
    }
  }
}

TEST(TwoServers, TheSecondAnswersOncePerRoundAndModel) {
  TwoServerFleet fleet(4, 1, Threat::lying);
  fleet.fresh_noise = true;
  EXPECT_EQ(reason_of(fleet.answer(5, fleet.new_first().invitation())),
            "totals without noise in a noisy sum");
  fleet.fresh_noise = false;
  fleet.terms.shape.totals = 0;
  for (auto& [client, vector] : fleet.vectors) vector.totals.clear();
  ASSERT_TRUE(fleet.second.answer(fleet.question_for({5, 8, 11, 14})));
  fleet.restart_second();
  const auto without_one = [&] { return reason_of(fleet.second.answer(fleet.question_for({5, 8, 11}))); };
  EXPECT_EQ(without_one(), "a second question for round 1; a run that begins anew needs another run.seed");
  ++fleet.terms.id.round;
  EXPECT_THAT(without_one(), HasSubstr("a second secure aggregation over one model"));
  fleet.fresh_noise = true;
  EXPECT_EQ(without_one(), "");
  EXPECT_THROW(SecondServer(fleet.secret, {.run = 78}, 1000).restore(fleet.second.save()), FileError);
}

TEST(TwoServers, TheSecondAnswersOnlyForEnoughSeedsOfThisSum) {
  for (const Threat threat : {Threat::curious, Threat::lying}) {
    TwoServerFleet fleet(4, 1, threat);
    EXPECT_THAT(reason_of(fleet.collect({5, 8}).close()), HasSubstr("expected at least 3"));
    const Bytes honest = fleet.question_for({5, 8, 11});
    const std::size_t front = sizeof(Header) + Context::encoded_bytes(4) + sizeof(Digest) + 1;
    const ByteSpan envelopes = ByteSpan(honest).subspan(front);
    const auto refusal = [&](std::uint8_t listed, ByteSpan seeds) {
      Bytes question = begin_message(Step::unmask, fleet.context());
      put(question, fleet.context().encoded(), fleet.model, listed, seeds);
      return reason_of(fleet.new_second().answer(question));
    };
    EXPECT_EQ(refusal(0b0111, envelopes), "");
    EXPECT_THAT(refusal(0b0011, envelopes.first(envelopes.size() / 3 * 2)), HasSubstr("expected at least 3"));
    EXPECT_THAT(refusal(0b1011, envelopes), HasSubstr("client 14 has not made"));
    fleet.model = model_digest(1, {}, {});
    EXPECT_THAT(refusal(0b0111, envelopes), HasSubstr("client 5 has not made"));
    fleet.model = model_digest(0, {}, {});
    ++fleet.terms.id.round;
    EXPECT_THAT(refusal(0b0111, envelopes), HasSubstr("client 5 has not made"));
    fleet.terms.lost = 2;
    EXPECT_THAT(refusal(0b0111, envelopes), HasSubstr("this site expects at least 3"));
    EXPECT_THAT(reason_of(fleet.answer(5, fleet.new_first().invitation())), HasSubstr("expects at least 3"));
    fleet.terms.lost = 1;
    fleet.terms.shape.values = ~0U;
    EXPECT_THAT(refusal(0b0111, envelopes), HasSubstr("expected at most 1000"));
  }
}

TEST(TwoServers, TheFirstCannotInventClientsAgainstARoster) {
  TwoServerFleet honest(3, 0, Threat::lying), invented(3, 0, Threat::lying);
  invented.second = honest.second;
  EXPECT_THAT(reason_of(honest.second.answer(invented.question_for({5, 8, 11}))), HasSubstr("has not made"));
  FirstServer first = honest.new_first();
  EXPECT_THAT(reason_of(first.take(5, invented.answer(5, first.invitation()).value())), HasSubstr("roster"));
}

TEST(TwoServers, TheFirstRefusesInvalidAndLateAnswers) {
  TwoServerFleet fleet(4, 1, Threat::curious);
  FirstServer first = fleet.collect({5, 8, 11});
  const Bytes late = fleet.answer(14, first.invitation()).value();
  for (std::size_t length = 0; length < late.size(); ++length)
    ASSERT_TRUE(first.take(14, ByteSpan(late).first(length)));
  EXPECT_TRUE(first.take(5, late));
  fleet.other_models[14] = model_digest(1, {}, {});
  EXPECT_TRUE(first.take(14, fleet.answer(14, first.invitation()).value()));
  fleet.other_models.clear();
  const Bytes masks = fleet.second.answer(first.close().value()).value();
  EXPECT_TRUE(first.take(14, late));
  EXPECT_FALSE(first.finish(ByteSpan(masks).first(masks.size() - 1)));
  // The same survivors with other seeds, as after a restart without saved state.
  EXPECT_FALSE(first.finish(fleet.new_second().answer(fleet.question_for({5, 8, 11})).value()));
  EXPECT_EQ(first.finish(masks).value(), fleet.plain_sum({5, 8, 11}));
}

}  // namespace
}  // namespace gossamer::secure_sum
