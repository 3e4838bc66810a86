#include <gmock/gmock.h>
#include <sodium.h>

#include <cmath>
#include <numeric>
#include <set>

#include "core/error.h"
#include "tests/privacy/secure_sum/fleet.h"

namespace gossamer::secure_sum {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// With a fixed secret, the 121 polynomials give all 121 pairs of shares once: every secret is equally likely.
TEST(Shamir, TwoSharesOfThreeSayNothingOverAWholeField) {
  using Small = Shamir<11, 1>;
  for (std::uint32_t secret = 0; secret < 11; ++secret)
    for (std::uint32_t first = 1; first < 11; ++first)
      for (std::uint32_t second = first + 1; second < 11; ++second) {
        std::set<std::pair<Small::Elements, Small::Elements>> seen;
        const std::uint32_t third = first > 1 ? 1 : second == 2 ? 3 : 2;
        for (std::uint32_t draw = 0; draw < 121; ++draw) {
          const std::vector<Small::Elements> polynomial{{secret}, {draw % 11}, {draw / 11}};
          std::vector<Small::Point> points;
          for (const std::uint32_t x : {first, second, third})
            points.push_back({x, Small::evaluate(polynomial, x)});
          seen.emplace(points[0].y, points[1].y);
          ASSERT_EQ(Small::combine(points)[0], secret);
        }
        ASSERT_EQ(seen.size(), 121U);
      }
}

TEST(Shamir, AThresholdOfSharesGivesTheSecretAndOneFewerDoesNot) {
  std::mt19937 random(1);
  std::vector<Position> holders(kMostClients);
  std::iota(holders.begin(), holders.end(), 0);
  for (const std::size_t threshold : {2, 3, 27, 200}) {
    Secret secret;
    draw_secret(secret);
    const auto polynomial = draw_polynomial(secret, threshold);
    std::shuffle(holders.begin(), holders.end(), random);
    std::vector<Sharing::Point> points;
    for (const Position holder : std::span(holders).first(threshold))
      points.push_back(
          {share_x_coordinate(holder), Sharing::evaluate(polynomial, share_x_coordinate(holder))});
    EXPECT_EQ(Sharing::combine(points), secret);
    points.pop_back();
    EXPECT_NE(Sharing::combine(points), secret);
    EXPECT_NE(Sharing::evaluate(polynomial, share_x_coordinate(0)), secret);
    EXPECT_NE(draw_polynomial(secret, threshold)[1], polynomial[1]);
  }
}

std::pair<int, int> ring_of(std::uint32_t clients, std::uint32_t colluding, std::uint32_t lost) {
  const Plan plan = choose_plan(clients, colluding, lost, Threat::curious).value();
  return {plan.neighbours, plan.threshold};
}

TEST(Plan, HasBellsNeighboursAndThreshold) {
  EXPECT_EQ(ring_of(50, 5, 10), std::pair(16, 6));
  EXPECT_EQ(ring_of(200, 20, 40), std::pair(44, 20));
  EXPECT_EQ(ring_of(1000, 100, 100), std::pair(48, 27));
  EXPECT_EQ(ring_of(10, 4, 4), std::pair(9, 6));
  EXPECT_EQ(ring_of(60, 29, 29), std::pair(59, 31));  // no ring is good enough
  EXPECT_EQ(ring_of(10, 1, 2), std::pair(9, 8));
  EXPECT_EQ(ring_of(49, 4, 12), std::pair(48, 37));
}

TEST(Plan, AgainstALyingServerIsTheFullGraphWithAThresholdAboveHalfOfAllAndTheColluders) {
  for (std::uint32_t colluding = 0; colluding <= 30; ++colluding)
    for (std::uint32_t lost = 0; lost <= 30; ++lost) {
      const Result<Plan> plan = choose_plan(30, colluding, lost, Threat::lying);
      ASSERT_EQ(plan.ok(), 2 * (30 - lost) > 30 + colluding && colluding + lost <= 28);
      if (!plan) continue;
      EXPECT_EQ(plan.value().neighbours, 29U);
      EXPECT_EQ(plan.value().threshold, 30 - lost);
    }
  EXPECT_FALSE(choose_plan(30, ~0U, 3, Threat::curious));
  EXPECT_FALSE(choose_plan(kMostClients + 1, 0, 0, Threat::curious));
}

TEST(Plan, RoundsSharesDown) {
  EXPECT_EQ(clients_in_fraction(0.29, 100), 29U);
  EXPECT_EQ(clients_in_fraction(0.1, 19), 1U);
  EXPECT_THROW(clients_in_fraction(NAN, 10), ConfigError);
}

TEST(Context, TheRingIsSymmetricAndChangesWithTheRound) {
  Fleet fleet(50, 5, 10, Threat::curious);
  const Context first = fleet.context();
  for (Position client = 0; client < 50; ++client) {
    const auto holders = first.holders(client);
    ASSERT_EQ(std::set(holders.begin(), holders.end()).size(), 17U);
    ASSERT_THAT(holders, testing::Contains(client));
    for (const Position holder : holders) ASSERT_THAT(first.holders(holder), testing::Contains(client));
  }
  EXPECT_EQ(first.encoded().size(), Context::encoded_bytes(50));
  fleet.next_round();
  EXPECT_NE(fleet.context().holders(0), first.holders(0));
}

TEST(Context, RefusesInvalidTerms) {
  const Terms valid = Fleet(5, 1, 1, Threat::curious).terms;
  ASSERT_TRUE(Context::of(valid));
  const std::vector<void (*)(Terms&)> changes{
      [](Terms& t) { t.shape.bits = 0; },     [](Terms& t) { t.shape.bits = 33; },
      [](Terms& t) { t.shape = {0, 8, 0}; },  [](Terms& t) { t.cohort[1] = t.cohort[0]; },
      [](Terms& t) { t.cohort[0] = -1; },     [](Terms& t) { t.cohort.clear(); },
      [](Terms& t) { t.lost = 3; },           [](Terms& t) { t.id.round = 0; },
      [](Terms& t) { t.scheme = Scheme{2}; }, [](Terms& t) { t.threat = Threat{2}; }};
  for (const auto change : changes) {
    Terms terms = valid;
    change(terms);
    EXPECT_FALSE(Context::of(terms));
  }
}

TEST(Masks, PackingKeepsTheLowBitsOfEveryWidthAndLength) {
  std::mt19937 random(2);
  for (std::uint32_t bits = 1; bits <= 32; ++bits)
    for (std::uint32_t count = 0; count < 70; ++count) {
      const Shape shape{count, bits, 1};
      Residues vector{std::vector<std::uint32_t>(count), {~0ULL}}, unpacked = Residues::zeros(shape);
      for (std::uint32_t& value : vector.values) value = random();
      Bytes packed;
      put_packed(packed, vector, bits);
      ASSERT_EQ(packed.size(), shape.bytes());
      add_packed(unpacked, bits, packed);
      reduce(unpacked, bits);
      reduce(vector, bits);
      ASSERT_EQ(unpacked, vector);
    }
  Bytes packed;
  put_packed(packed, {{0xabc, 0xf123, 0x456}}, 12);
  EXPECT_THAT(packed, ElementsAre(std::byte{0xbc}, std::byte{0x3a}, std::byte{0x12}, std::byte{0x56},
                                  std::byte{0x04}));
}

// The stream of the zero key begins with 76 b8 e0 ad a0 f1 3d 90 (RFC 8439, A.1).
TEST(Masks, AreChaCha20AndDoNotRepeat) {
  const std::vector<Mask> zero_key(1);
  Residues narrow = Residues::zeros({2, 16, 0}), wide = Residues::zeros({10'000, 32, 1});
  apply_masks(narrow, 16, zero_key);
  apply_masks(wide, 32, zero_key);
  EXPECT_THAT(narrow.values, ElementsAre(0xb876, 0xade0));
  EXPECT_THAT(std::vector(wide.values.begin(), wide.values.begin() + 2), ElementsAre(0xade0b876, 0x903df1a0));
  EXPECT_NE(wide.totals[0], 0x903df1a0ade0b876);
  EXPECT_GT(std::set(wide.values.begin(), wide.values.end()).size(), 9'990U);
}

TEST(Masks, AreOneStreamOverAllPartsOfALongVector) {
  constexpr std::uint32_t kLong = 20'011;
  const std::vector<Mask> masks{{random_key()}, {random_key(), true}};
  std::mt19937_64 random(3);
  for (const std::uint32_t bits : {5U, 16U, 19U, 32U}) {
    Residues vector = Residues::zeros({kLong, bits, kLong});
    std::ranges::generate(vector.values, std::ref(random));
    std::ranges::generate(vector.totals, std::ref(random));
    Bytes in_parts, whole;
    put_masked(in_parts, vector.values, vector.totals, bits, masks);
    apply_masks(vector, bits, masks);
    put_packed(whole, vector, bits);
    EXPECT_TRUE(in_parts == whole) << bits;
  }
  Residues masked = Residues::zeros({0, 32, kLong});
  apply_masks(masked, 32, std::span(masks).first(1));
  std::vector<std::uint64_t> stream(kLong);
  const std::array<unsigned char, crypto_stream_chacha20_NONCEBYTES> nonce{1};
  crypto_stream_chacha20(reinterpret_cast<unsigned char*>(stream.data()), 8 * stream.size(), nonce.data(),
                         masks[0].key.value.data());
  EXPECT_TRUE(masked.totals == stream);
}

TEST(Masks, DependOnRunRoundSumPairAndModel) {
  Fleet fleet(5, 1, 1, Threat::curious);
  const Key secret = random_key(), other = random_key();
  std::set<Digest> keys;
  const auto note = [&](Position neighbour) {
    const Mask mask = *pair_mask(fleet.context(), fleet.model, 0, secret, neighbour, public_key_of(other));
    const Mask back = *pair_mask(fleet.context(), fleet.model, neighbour, other, 0, public_key_of(secret));
    EXPECT_EQ(mask.key.value, back.key.value);
    EXPECT_NE(mask.subtract, back.subtract);
    keys.insert(mask.key.value);
  };
  note(1);
  note(2);
  ++fleet.terms.run;
  note(1);
  ++fleet.terms.id.round;
  note(1);
  ++fleet.terms.id.number;
  note(1);
  fleet.model = model_digest(1, {}, {});
  note(1);
  fleet.model = model_digest(1, {}, bytes_of(1));
  note(1);
  fleet.model = model_digest(1, bytes_of(1), {});
  note(1);
  EXPECT_EQ(keys.size(), 8U);
  EXPECT_FALSE(pair_mask(fleet.context(), fleet.model, 0, secret, 1, PublicKey{}));
}

TEST(Roster, IsReadAsItIsWrittenAndNamesAnInvalidLine) {
  const Fleet fleet(3, 0, 0, Threat::lying);
  const std::string text = fleet.roster->text(), key = text.substr(2, 64);
  EXPECT_EQ(Roster::parse("# sites\r\n\n" + text).value().text(), text);
  EXPECT_EQ(Roster::parse(" \t\r\n  # sites\n\t5 \t " + key + " \r\n" + text.substr(67)).value().text(),
            text);
  EXPECT_EQ(reason_of(Roster::parse(text + "5 " + key)), "line 4: client 5 is listed twice");
  EXPECT_EQ(reason_of(Roster::parse(text + "6 " + key)), "line 4: client 6 has the key of another client");
  EXPECT_EQ(reason_of(Roster::parse("6 " + std::string(64, '0'))), "line 1: client 6 has an invalid key");
  for (const std::string& line : {"6 " + key + "0", "6 " + key.substr(2) + "zz", " " + key, std::string("6")})
    EXPECT_THAT(reason_of(Roster::parse(line)), HasSubstr("line 1: expected a client's id"));
  EXPECT_THROW(SumClient(5, {}, Identity{fleet.keys.at(8), fleet.roster}), ConfigError);
}

}  // namespace
}  // namespace gossamer::secure_sum
