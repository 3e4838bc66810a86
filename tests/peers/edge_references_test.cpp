#include "peers/gossip/edge_references.h"

#include <gtest/gtest.h>

#include "tests/server/server_schema.h"

namespace gossamer {
namespace {

class Edge : public ::testing::Test {
 protected:
  static constexpr std::size_t kFloats = 512;
  struct End {
    PeerModel model;
    EdgeReferences references{FloatBuffer(kFloats, 1.0F), 0};
  };

  End random_end() {
    FloatBuffer values(kFloats);
    for (float& value : values) value = static_cast<float>(rng_.normal());
    return {PeerModel(std::move(values))};
  }
  Compressed message(const End& end) {
    return method_->compress(end.references.difference(7, end.model), {}, {1}, rng_);
  }
  bool exchange(End& end, const Compressed& own, const Compressed& theirs) {
    return end.references.exchange(7, own, theirs, *method_, end.model).ok();
  }

  Rng rng_{1, Purpose::test};
  std::unique_ptr<Compressor> method_ =
      down_compressors().make(server_options({{"compression.down", "terngrad"}}),
                              ParameterLayout({{"w", {kFloats}, 0, 0, TensorRole::parameter}}));
  End a_ = random_end(), b_ = random_end();
};

TEST_F(Edge, TheLatestReferencesAreThoseOfTwoNeighboursWhoAreLeft) {
  const auto plain = make_no_compressor(kFloats);
  const auto latest_after = [&](ClientId other, float step, const std::set<ClientId>& lost) {
    const Compressed both = as_they_are(SharedFloats::of(FloatBuffer(kFloats, step)));
    EXPECT_TRUE(a_.references.exchange(other, both, both, *plain, a_.model).ok());
    FloatBuffer mean(kFloats);
    a_.references.write_mean_of_last_two(mean, lost);
    return mean.back();
  };
  EXPECT_EQ(latest_after(1, 1, {}), 2);
  EXPECT_EQ(latest_after(2, 3, {}), (2 + 4) / 2);
  EXPECT_EQ(latest_after(2, 2, {}), (2 + 6) / 2);
  EXPECT_EQ(latest_after(3, 9, {}), (6 + 10) / 2);
  EXPECT_EQ(latest_after(3, 1, {2}), 11);
}

TEST_F(Edge, BothEndsAgreeAndMeetAtTheirMeanEvenIfRequestsCross) {
  const End first_a = a_, first_b = b_;
  for (int turn = 0; turn < 300; ++turn) {
    const bool crosses = turn % 3 == 0;
    const Compressed a_asks = message(a_), b_asks = message(b_), b_answers = message(b_),
                     a_answers = message(a_);
    ASSERT_TRUE(exchange(b_, b_answers, a_asks));
    ASSERT_TRUE(!crosses || exchange(a_, a_answers, b_asks));
    ASSERT_TRUE(exchange(a_, a_asks, b_answers));
    ASSERT_TRUE(!crosses || exchange(b_, b_asks, a_answers));
  }
  for (std::size_t i = 0; i < kFloats; ++i) {
    const float mean = (first_a.model.values()[i] + first_b.model.values()[i]) / 2;
    EXPECT_NEAR(a_.references.reference_for(7)[i], b_.references.reference_for(7)[i], 1e-5);
    EXPECT_NEAR(a_.model.values()[i], mean, 1e-4);
    EXPECT_NEAR(b_.model.values()[i], mean, 1e-4);
  }
  EXPECT_EQ(a_.references.reference_for(8)[0], 1) << "another neighbour's";
}

TEST_F(Edge, AMalformedMessageChangesNothing) {
  const End before = a_;
  EXPECT_FALSE(exchange(a_, message(a_), as_they_are(SharedFloats::of(FloatBuffer(3, 0.0F)))));
  EXPECT_TRUE(std::ranges::equal(a_.model.values(), before.model.values()));
  EXPECT_EQ(a_.references.reference_for(7)[0], 1);
}

}  // namespace
}  // namespace gossamer
