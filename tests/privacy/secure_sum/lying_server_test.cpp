// The server follows the protocol up to some step, and then writes its own questions.
#include <gmock/gmock.h>

#include "tests/privacy/secure_sum/fleet.h"

namespace gossamer::secure_sum {
namespace {

using testing::HasSubstr;

template <class... Parts>
Bytes forge(const Fleet& fleet, Step step, const std::vector<Position>& listed, const Parts&... parts) {
  Members members(fleet.context().size());
  for (const Position position : listed) members.add(position);
  Bytes question = begin_message(step, fleet.context());
  put(question, members.bits(), parts...);
  return question;
}

ByteSpan behind_header(const Bytes& message) { return ByteSpan(message).subspan(sizeof(Header)); }

// All clients but the first are made to contribute zeros. The server removes every mask that it can compute.
bool sum_reveals_first_client(bool by_another_model) {
  Fleet fleet(3, 0, 0, Threat::curious);
  for (const ClientId client : {8, 11}) {
    fleet.vectors[client] = Residues::zeros(fleet.terms.shape);
    if (by_another_model) fleet.other_models[client] = model_digest(1, {}, {});
  }
  SumServer server = fleet.new_server();
  EXPECT_FALSE(fleet.run(server, Step::mask));
  const Shape shape = fleet.terms.shape;
  Residues sum = Residues::zeros(shape);
  std::array<std::vector<Sharing::Point>, 3> shares;
  for (Position holder = 0; holder < 3; ++holder) {
    const ClientId client = fleet.id(holder);
    const Bytes masked = fleet.ask(client, server.question(client)).value();
    add_packed(sum, shape.bits, ByteSpan(masked).last(shape.bytes()));
    const Bytes answer = fleet.ask(client, forge(fleet, Step::unmask, {0, 1, 2})).value();
    Cursor in(behind_header(answer));
    for (auto& points : shares) points.push_back({share_x_coordinate(holder), in.get<Share>()});
  }
  for (Position owner = 0; owner < 3; ++owner) {
    Mask mask = own_mask(fleet.context(), fleet.contribution(fleet.id(owner)).model, owner,
                         bytes_of(Sharing::combine(shares[owner])));
    mask.subtract = true;
    apply_masks(sum, shape.bits, std::span(&mask, 1));
  }
  reduce(sum, shape.bits);
  const Residues secret = fleet.plain_sum({5});
  return sum.values == secret.values || sum.totals[0] == secret.totals[0];
}

TEST(LyingServer, DifferentModelsLeaveThePairwiseMasksInTheSum) {
  EXPECT_TRUE(sum_reveals_first_client(false));
  EXPECT_FALSE(sum_reveals_first_client(true));
}

TEST(LyingServer, DifferentModelsGetNoSharesWithARoster) {
  Fleet fleet(4, 0, 1, Threat::lying);
  fleet.other_models[5] = model_digest(1, {}, {});
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::mask));
  Bytes signatures;
  for (const ClientId client : fleet.terms.cohort) {
    ASSERT_TRUE(fleet.ask(client, server.question(client)));
    put(signatures, behind_header(fleet.ask(client, forge(fleet, Step::consistency, {0, 1, 2, 3})).value()));
  }
  for (const ClientId client : fleet.terms.cohort)
    EXPECT_THAT(reason_of(fleet.ask(client, forge(fleet, Step::unmask, {0, 1, 2, 3}, signatures))),
                HasSubstr("has not signed"));
}

// Clients 7 to 9 sign anything. The server wants the seed of client 0 from one group of the others, and its
// key from the rest. It tries every split.
TEST(LyingServer, DifferentListsOfSurvivorsNeverGetBothKindsOfShares) {
  const std::array<std::vector<Position>, 2> lists{
      {{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, {1, 2, 3, 4, 5, 6, 7, 8, 9}}};
  Fleet masked(10, 3, 3, Threat::lying);
  SumServer server = masked.new_server();
  ASSERT_FALSE(masked.run(server, Step::share));
  const Digest adverts = question_digest(server.question(5));
  ASSERT_FALSE(masked.run(server, Step::consistency));
  for (Position split = 1; split < 7; ++split) {
    Fleet fleet = masked;
    std::array<bool, 2> unmasked{};
    for (const std::size_t group : {0, 1}) {
      const Bytes question = forge(fleet, Step::consistency, lists[group]);
      Cursor in(behind_header(question));
      const Digest statement =
          survivors_statement(fleet.context(), adverts, fleet.model, Members::read(in, 10));
      std::vector<Position> signers;
      Bytes signatures;
      for (Position position = 0; position < 10; ++position) {
        if (position >= 7) {
          put(signatures, fleet.keys.at(fleet.id(position)).sign(statement));
        } else if (group == 1 || position < split) {
          fleet.restart(fleet.id(position));
          const Result<Bytes> answer = fleet.ask(fleet.id(position), question);
          if (!answer) continue;
          put(signatures, behind_header(answer.value()));
        } else {
          continue;
        }
        signers.push_back(position);
      }
      for (Position position = 0; position < 7; ++position)
        if (fleet.ask(fleet.id(position), forge(fleet, Step::unmask, signers, signatures)))
          unmasked[group] = true;
    }
    EXPECT_EQ(unmasked[0], split >= 4);
    EXPECT_EQ(unmasked[1], split < 4);
  }
}

TEST(LyingServer, GetsOneKindOfShareFromAClientAlsoAfterItsRestart) {
  Fleet fleet(5, 0, 1, Threat::curious);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::unmask));
  EXPECT_THAT(reason_of(fleet.ask(5, forge(fleet, Step::unmask, {1, 2, 3, 4}))),
              HasSubstr("without this one"));
  EXPECT_FALSE(fleet.ask(5, forge(fleet, Step::unmask, {0, 1, 2, 3, 7})));
  const SecretBytes before = fleet.clients.at(5).save();
  const Bytes keys = SumClient(fleet.clients.at(5)).answer(forge(fleet, Step::unmask, {0, 1, 2, 3})).value();
  ASSERT_TRUE(fleet.ask(5, server.question(5)));
  EXPECT_FALSE(fleet.ask(5, forge(fleet, Step::unmask, {0, 1, 2, 3})));
  fleet.restart(5);
  EXPECT_FALSE(fleet.ask(5, forge(fleet, Step::unmask, {0, 1, 2, 3})));
  const ByteSpan other_kind = ByteSpan(keys).last(sizeof(Share));
  EXPECT_TRUE(holds_bytes(before, other_kind));
  const SecretBytes after = fleet.clients.at(5).save();
  EXPECT_FALSE(holds_bytes(after, other_kind));
}

TEST(LyingServer, CannotShrinkTheSumOrBringALostClientBack) {
  Fleet fleet(50, 1, 2, Threat::curious);
  ASSERT_LT(fleet.context().plan().threshold, 10U);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::unmask, {{fleet.id(49), Step::share}}));
  std::vector<Position> listed(47);
  for (Position position = 0; position < 47; ++position) listed[position] = position;
  EXPECT_THAT(reason_of(fleet.ask(5, forge(fleet, Step::unmask, listed))), HasSubstr("expected at least 48"));
  listed.push_back(49);
  EXPECT_THAT(reason_of(fleet.ask(5, forge(fleet, Step::unmask, listed))), HasSubstr("was lost before"));
}

TEST(LyingServer, CannotRepeatARoundWithoutOneClient) {
  Fleet fleet(5, 0, 1, Threat::lying, {9, 16, 0});
  SumServer first = fleet.new_server();
  ASSERT_FALSE(fleet.run(first));
  for (const ClientId client : fleet.terms.cohort) fleet.restart(client);
  const auto repeat = [&] {
    SumServer again = fleet.new_server();
    return reason_of(fleet.run(again, Step::done, {{17, Step::advertise}}));
  };
  EXPECT_THAT(repeat(), HasSubstr("an unexpected question"));
  fleet.terms.cohort.pop_back();
  EXPECT_THAT(repeat(), HasSubstr("expected one after sum 0 of round 1"));
  ++fleet.terms.id.number;
  EXPECT_THAT(repeat(), HasSubstr("a second secure aggregation over one model"));
  ++fleet.terms.id.round;
  EXPECT_THAT(repeat(), HasSubstr("a second secure aggregation over one model"));
  ++fleet.terms.id.round;
  fleet.fresh_noise = true;
  EXPECT_EQ(repeat(), "");
}

TEST(LyingServer, CannotReplayTheSignaturesOfARunWithTheSameTerms) {
  Fleet earlier(3, 0, 0, Threat::lying), later = earlier;
  SumServer first = earlier.new_server(), second = later.new_server();
  ASSERT_FALSE(earlier.run(first, Step::unmask));
  ASSERT_FALSE(later.run(second, Step::unmask));
  EXPECT_THAT(reason_of(later.ask(5, first.question(5))), HasSubstr("has not signed"));
}

TEST(LyingServer, CannotForgeKeysAgainstARoster) {
  Fleet fleet(3, 0, 0, Threat::lying);
  SumServer earlier = fleet.new_server();
  const Bytes stale = fleet.ask(11, earlier.question(11)).value();
  fleet.next_round();
  SumServer server = fleet.new_server();
  const Advert forged{public_key_of(random_key()), public_key_of(random_key())};
  const Digest statement = advert_statement(fleet.context(), 2, forged);
  Bytes from_stranger = begin_message(Step::advertise, fleet.context());
  put(from_stranger, forged, SigningKey(random_key()).sign(statement));
  EXPECT_THAT(reason_of(server.take(11, from_stranger)), HasSubstr("does not match the roster"));
  ASSERT_FALSE(fleet.run(server, Step::share));

  const Bytes honest = server.question(5);
  Bytes under_old_signature, from_other_client;
  put(under_old_signature, forged, ByteSpan(honest).last(sizeof(Signature)));
  put(from_other_client, forged, fleet.keys.at(8).sign(statement));
  for (const ByteSpan record : {behind_header(from_stranger), behind_header(stale),
                                ByteSpan(under_old_signature), ByteSpan(from_other_client)}) {
    Bytes question = honest;
    std::copy_backward(record.begin(), record.end(), question.end());
    EXPECT_EQ(reason_of(fleet.ask(5, question)), "keys without the signature of client 11");
  }
  EXPECT_TRUE(fleet.ask(5, honest));

  fleet.next_round();
  fleet.terms.threat = Threat::curious;
  EXPECT_THAT(reason_of(fleet.ask(5, SumServer(fleet.context()).question(5))), HasSubstr("has a roster"));
}

TEST(LyingServer, CannotChangeOrRepeatKeysNorReflectABox) {
  Fleet fleet(3, 0, 0, Threat::curious);
  SumServer server = fleet.new_server();
  ASSERT_FALSE(fleet.run(server, Step::share));
  const Bytes honest = server.question(5);
  Cursor in(ByteSpan(honest).last(3 * sizeof(Advert)));
  const auto [own, second, third] = in.get<std::array<Advert, 3>>();
  const auto refusal = [&](const auto&... adverts) {
    return reason_of(fleet.ask(5, forge(fleet, Step::share, {0, 1, 2}, adverts...)));
  };
  EXPECT_EQ(refusal(second, own, third), "changed keys of client 5");
  EXPECT_EQ(refusal(own, second, second), "a key that is listed twice");
  EXPECT_EQ(refusal(own, second, Advert{}), "an invalid key of client 11");
  const Bytes sent = fleet.ask(5, honest).value();
  EXPECT_EQ(
      reason_of(fleet.ask(5, forge(fleet, Step::mask, {0, 1, 2}, ByteSpan(sent).last(2 * kShareBoxBytes)))),
      "invalid shares of client 8");
}

}  // namespace
}  // namespace gossamer::secure_sum
