// The routes of a tree of peers. routes_test.cpp has the promises of all topologies.
#include <gmock/gmock.h>

#include <algorithm>
#include <set>

#include "tests/comms/all_reduce_conformance.h"

namespace gossamer {
namespace {

std::unique_ptr<Topology> reduction_tree_of(int fanout) {
  return make_topology("reduction_tree", {{"topology.reduction_tree.fanout", std::to_string(fanout)}});
}

TEST(ReductionTree, SumsWithAnyFanout) {
  for (const int fanout : {2, 3, 5, 65'536}) {
    const auto topology = reduction_tree_of(fanout);
    for (int world_size = 1; world_size <= 20; ++world_size) {
      std::vector<FloatBuffer> vectors(static_cast<std::size_t>(world_size));
      for (Rank rank = 0; rank < world_size; ++rank)
        vectors[static_cast<std::size_t>(rank)] = vector_of(rank, 100, 0);
      all_reduce_in_process(*topology, std::vector<std::span<float>>(vectors.begin(), vectors.end()));
      expect_sum(vectors[0], world_size, 0);
      ASSERT_THAT(vectors, testing::Each(vectors[0])) << fanout << ' ' << world_size;
    }
  }
}

// A server would receive and send 128 vectors.
TEST(ReductionTree, TheRootOf128PeersHearsItsChildrenAlone) {
  constexpr int kPeers = 128;
  constexpr std::size_t kCount = 1000, kVectorBytes = kCount * sizeof(float);
  for (const auto& [fanout, height] : {std::pair(2, 7), std::pair(4, 4)}) {
    const auto topology = reduction_tree_of(fanout);
    const auto children = static_cast<std::size_t>(fanout);
    const ExchangeBytes root = all_reduce_bytes(*topology, 0, kPeers, kCount);
    EXPECT_EQ(root.received, children * kVectorBytes);
    EXPECT_EQ(root.sent, children * kVectorBytes);
    for (Rank rank = 1; rank < kPeers; ++rank)
      EXPECT_LE(all_reduce_bytes(*topology, rank, kPeers, kCount).received, (children + 1) * kVectorBytes);
    EXPECT_EQ(std::ssize(topology->all_reduce_routes(0, kPeers).back().stages), 2 * height);
  }
}

// Follows the shares of a gather, and fails if a rank sends one that it lacks, or off the tree's edges.
void expect_gather_along_edges(int fanout, int world_size) {
  const auto topology = reduction_tree_of(fanout);
  std::vector<Routes> routes;
  std::vector<std::multiset<int>> shares;
  for (Rank rank = 0; rank < world_size; ++rank) {
    routes.push_back(topology->gather_routes(rank, world_size));
    shares.push_back({rank});
  }
  for (std::size_t stage = 0; stage < routes[0].stages.size(); ++stage) {
    const auto before = shares;
    for (Rank rank = 0; rank < world_size; ++rank) {
      const auto i = static_cast<std::size_t>(rank);
      for (const Send& send : routes[i].stages.at(stage).sends) {
        ASSERT_TRUE(before[i].contains(send.chunk));
        ASSERT_EQ((std::max(rank, send.to) - 1) / fanout, std::min(rank, send.to));
        shares.at(static_cast<std::size_t>(send.to)).insert(send.chunk);
      }
    }
  }
  for (const auto& held : shares) {
    ASSERT_EQ(std::ssize(held), world_size);
    ASSERT_EQ(std::ssize(std::set(held.begin(), held.end())), world_size);
  }
}

TEST(ReductionTree, AGatherBringsEachShareOnceAlongTheEdges) {
  for (const int fanout : {2, 3, 7}) {
    for (int world_size = 1; world_size <= 20; ++world_size) {
      SCOPED_TRACE(std::to_string(world_size) + " peers, fanout " + std::to_string(fanout));
      expect_gather_along_edges(fanout, world_size);
    }
  }
}

}  // namespace
}  // namespace gossamer
