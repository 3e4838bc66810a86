// The means that suit many peers: stripes, shared factors and plain values.
#include <gmock/gmock.h>

#include <cmath>

#include "compression/matrix.h"
#include "peers/elastic/repeatable_mean.h"
#include "peers/means/stripes.h"
#include "tests/peers/mean_ring.h"

namespace gossamer {
namespace {

using namespace mean_ring;
using ::testing::FloatNear;
using ::testing::Pointwise;

const Keys kStripes{{"compression.all_reduce", "stripes"}};
const Keys kSharedFactors{{"compression.up", "powersgd"}, {"compression.all_reduce", "shared_factors"}};
constexpr std::size_t kWeightRows = 130, kWeightColumns = 100;

ParameterLayout layers() {
  return ParameterLayout({{"weight", {kWeightRows, kWeightColumns}, 0, 0, TensorRole::parameter},
                          {"bias", {5}, 0, 0, TensorRole::parameter},
                          {"filters", {70, 8, 3, 3}, 0, 0, TensorRole::parameter},
                          {"running", {3}, 0, 0, TensorRole::buffer}});
}

std::vector<FloatBuffer> gradients_of(std::size_t ranks, std::uint64_t seed) {
  return random_updates(ranks, seed, layers().size());
}

// All means so far and the peers' mean residual add up to all exact means.
void expect_residuals_hold_the_rest(const Keys& keys, std::size_t ranks) {
  const std::vector<float> weights(ranks, 1);
  Ring ring(keys, weights, layers());
  FloatBuffer missing(layers().size(), 0.0F);
  for (Round round = 1; round <= 4; ++round) {
    const auto vectors = gradients_of(ranks, static_cast<std::uint64_t>(round));
    const FloatBuffer mean = ring.mean_of(vectors, round), exact = exact_mean(vectors, weights);
    for (std::size_t i = 0; i < mean.size(); ++i) missing[i] += exact[i] - mean[i];
  }
  EXPECT_GT(std::ranges::max(missing), 0.5);
  for (std::size_t rank = 0; rank < ranks; ++rank) {
    const FloatBuffer kept = ring.leftovers(rank);
    for (const StatePiece& piece : ring.rank(rank).pieces()) {
      for (std::size_t i = 0; i < std::min(piece.size, piece.state_size); ++i)
        missing[piece.begin + i] -= kept[piece.state_begin + i] / static_cast<float>(ranks);
    }
  }
  EXPECT_THAT(missing, ::testing::Each(FloatNear(0, 1e-4F)));
}

TEST(Stripes, WhatLosesNothingGivesTheMean) {
  for (const std::size_t ranks : {2U, 3U, 7U, 20U}) {
    auto weights = weights_of(ranks);
    weights[1] = 0;
    Ring ring(kStripes + Keys{{"compression.up", "top_k"}, {"compression.top_k.density", "1"}}, weights,
              layers());
    const auto vectors = gradients_of(ranks, ranks);
    EXPECT_THAT(ring.mean_of(vectors, 1), Pointwise(FloatNear(3e-6F), exact_mean(vectors, weights))) << ranks;
  }
}

TEST(Stripes, AnOwnersResidualCountsLikeTheOthers) {
  expect_residuals_hold_the_rest(kStripes + Keys{{"compression.up", "top_k"}}, 5);
}

TEST(Stripes, KeepWholeRowsAndEnoughOfThem) {
  const Options options =
      mean_ring::options_of({{"compression.up", "one_bit"}, {"compression.one_bit.scales", "matrix"}});
  EXPECT_EQ(cut_into_stripes(options, layers(), 3).size(), 3U);
  const auto stripes = cut_into_stripes(options, layers(), 64);
  EXPECT_EQ(stripes.size(), 6U);
  std::size_t floats = 0;
  for (const ParameterLayout& stripe : stripes) {
    floats += stripe.size();
    for (const TensorSpec& tensor : stripe.tensors())
      EXPECT_TRUE(tensor.size <= 5 || MatrixShape(tensor.shape).rows >= 32) << tensor.name;
  }
  EXPECT_EQ(floats, layers().size());
}

TEST(ManyPeers, APeersBytesAndTheErrorHardlyGrow) {
  for (const Keys& keys :
       {kStripes + Keys{{"compression.up", "int8"}}, kStripes + Keys{{"compression.up", "terngrad"}},
        kStripes + Keys{{"compression.up", "one_bit"}}, kSharedFactors}) {
    std::vector<double> bytes, error;
    for (const std::size_t ranks : {4U, 64U}) {
      Ring ring(keys, weights_of(ranks), layers());
      const auto vectors = gradients_of(ranks, 1);
      const FloatBuffer mean = ring.mean_of(vectors, 1), exact = exact_mean(vectors, weights_of(ranks));
      EXPECT_EQ(ring.bytes(), ring.cost().bytes);
      bytes.push_back(static_cast<double>(ring.bytes()) / static_cast<double>(ranks));
      double squares = 0, wrong = 0;
      for (std::size_t i = 0; i < mean.size(); ++i) {
        squares += std::pow(exact[i], 2);
        wrong += std::pow(mean[i] - exact[i], 2);
      }
      error.push_back(wrong / squares);
    }
    EXPECT_LT(bytes[1], 1.4 * bytes[0]) << keys.at("compression.up");
    EXPECT_LT(error[1], 1.4 * error[0]) << keys.at("compression.up");
  }
}

// The ranks' matrices differ, but their columns lie in one plane.
TEST(SharedFactors, GiveTheMeanOfLowRankOnEveryTopology) {
  for (const char* topology : {"ring", "grouped_ring", "reduction_tree", "all_to_all"}) {
    for (const std::size_t ranks : {1U, 2U, 6U}) {
      auto vectors = gradients_of(ranks, 3);
      for (FloatBuffer& vector : vectors) {
        const FloatBuffer drawn = vector;
        for (std::size_t i = 0; i < kWeightRows * kWeightColumns; ++i) {
          const std::size_t row = i / kWeightColumns, column = i % kWeightColumns;
          vector[i] = drawn[column] + std::sin(static_cast<float>(row)) * drawn[kWeightColumns + column];
        }
      }
      Ring ring(kSharedFactors + Keys{{"topology.name", topology}, {"compression.skip", "filters"}},
                weights_of(ranks), layers());
      EXPECT_THAT(ring.mean_of(vectors, 1),
                  Pointwise(FloatNear(1e-4F), exact_mean(vectors, weights_of(ranks))))
          << topology << ' ' << ranks;
    }
  }
}

TEST(SharedFactors, LoseNothing) { expect_residuals_hold_the_rest(kSharedFactors, 5); }

TEST(SharedFactors, AreEqualAfterALossAJoinAndARepeatedAttempt) {
  const Options options = mean_ring::options_of(kSharedFactors);
  const ParameterLayout layout = layers();
  const auto ring = topologies().make(options);
  std::vector<std::unique_ptr<RepeatableMean>> peers;
  const auto join = [&] { peers.push_back(std::make_unique<RepeatableMean>(options, layout, *ring, 0, 3)); };
  Round round = 0;
  const auto attempt = [&] {
    auto vectors = gradients_of(peers.size(), static_cast<std::uint64_t>(++round));
    std::vector<Routes> routes;
    std::vector<CompressedMean*> means;
    for (std::size_t rank = 0; rank < peers.size(); ++rank) {
      means.push_back(&peers[rank]->begin_attempt(static_cast<Rank>(rank), static_cast<int>(peers.size())));
      means.back()->begin(vectors[rank], 1, {round});
      routes.push_back(means.back()->routes());
    }
    const std::vector<MessageHandler*> handlers(means.begin(), means.end());
    ASSERT_TRUE(exchange_in_process(
                    routes, handlers, [](Rank, Rank, std::size_t) {}, [] {})
                    .ok());
    for (CompressedMean* mean : means) ASSERT_TRUE(mean->finish().ok());
  };
  const auto factor_of = [&](std::size_t rank) {
    const auto q = peers[rank]->residual().subspan(kWeightRows * kWeightColumns, 4 * kWeightColumns);
    return FloatBuffer(q.begin(), q.end());
  };
  const auto step = [&] {
    attempt();
    for (const auto& peer : peers) peer->commit();
    EXPECT_EQ(std::ranges::max(factor_of(0)), 1);
    for (std::size_t rank = 1; rank < peers.size(); ++rank) EXPECT_EQ(factor_of(rank), factor_of(0));
  };
  for (int i = 0; i < 3; ++i) join();
  step();
  const FloatBuffer counted(peers[1]->residual().begin(), peers[1]->residual().end());
  attempt();
  peers.erase(peers.begin());
  EXPECT_THAT(peers[0]->begin_attempt(0, 2).left_out(), ::testing::ElementsAreArray(counted));
  step();
  join();
  step();
}

TEST(PlainValues, ReplaceAnExchangeThatSavesNothingAndKeepItsMomentum) {
  constexpr std::size_t kRanks = 12;
  Ring ring({{"compression.up", "int8"},
             {"compression.momentum_correction", "on"},
             {"compression.all_reduce", "fitted"}},
            weights_of(kRanks), layers());
  ASSERT_EQ(ring.cost().form, MeanForm::plain);
  FloatBuffer velocity(layers().size(), 0.0F);
  for (Round round = 1; round <= 2; ++round) {
    const auto vectors = gradients_of(kRanks, static_cast<std::uint64_t>(round));
    const FloatBuffer exact = exact_mean(vectors, weights_of(kRanks));
    for (std::size_t i = 0; i < exact.size(); ++i)
      velocity[i] = exact[i] + (i < layers().parameter_count() ? 0.9F * velocity[i] : 0);
    EXPECT_THAT(ring.mean_of(vectors, round), Pointwise(FloatNear(3e-6F), velocity));
    EXPECT_EQ(ring.bytes(), 2 * (kRanks - 1) * (layers().size() + 1) * sizeof(float));
  }
}

}  // namespace
}  // namespace gossamer
