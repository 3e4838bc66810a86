#include "comms/topologies/route_checks.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <stdexcept>

#include "core/rng.h"

namespace gossamer {
namespace {

// A topology made of one collective's routes, with their limit on the vector's length removed.
struct SingleCollectiveTopology final : Topology {
  std::vector<Routes> all_reduce_routes(Rank self, int) const override {
    Routes routes = of_ranks[self];
    routes.max_count = std::numeric_limits<std::size_t>::max();
    return {routes};
  }
  std::vector<Routes> of_ranks;
};

void require_route_rule(bool holds, const char* fault) {
  if (!holds) throw std::logic_error(fault);
}

void check_route_numbers(const std::vector<Routes>& of_ranks) {
  for (Rank self = 0; self < std::ssize(of_ranks); ++self) {
    const Routes& routes = of_ranks[self];
    require_route_rule(routes.chunks > 0 && routes.max_count == of_ranks[0].max_count,
                       "routes need a chunk, and one max_count at all ranks");
    for (const Stage& stage : routes.stages) {
      for (const Send& send : stage.sends) {
        require_route_rule(send.to != self && send.to >= 0 && send.to < std::ssize(of_ranks),
                           "a rank sends to itself, or to one that does not exist");
        require_route_rule(send.chunk >= 0 && send.chunk < routes.chunks, "a sent chunk does not exist");
      }
    }
  }
}

// Runs and checks one collective. A gather is tested as a sum of vectors that are zero outside their chunk.
void run_and_check_collective(const SingleCollectiveTopology& collective, bool gathers) {
  check_route_numbers(collective.of_ranks);
  const std::size_t ranks = collective.of_ranks.size(), width = 2 * chunk_size(1, 1);
  const std::size_t count = width * (gathers ? ranks : collective.of_ranks[0].chunks);
  std::vector<std::vector<float>> vectors(ranks, std::vector<float>(count));
  std::vector<double> sums(count);
  Rng rng(0, Purpose::test);
  for (std::size_t rank = 0; rank < ranks; ++rank) {
    for (std::size_t i = 0; i < count; ++i) {
      if (!gathers || i / width == rank) sums[i] += vectors[rank][i] = static_cast<float>(1 + rng.uniform());
    }
  }
  all_reduce_in_process(collective, std::vector<std::span<float>>(vectors.begin(), vectors.end()));
  for (const std::vector<float>& vector : vectors) {
    require_route_rule(
        std::ranges::equal(vector, sums, [](float a, double b) { return std::abs(a - b) < 0.05; }),
        gathers ? "gather_routes() does not give every rank all chunks"
                : "all_reduce_routes() does not give every rank the sum");
    require_route_rule(vector == vectors[0],
                       "ranks add in different orders, so their models would drift apart");
  }
}

}  // namespace

std::optional<std::string> fault_of_routes(const Topology& topology, int world_size) {
  constexpr int kMostTriedRanks = 256;
  try {
    const std::vector<Routes> first = topology.all_reduce_routes(0, world_size);
    require_route_rule(!first.empty() && first.back().max_count == Routes().max_count,
                       "all_reduce_routes() has no routes without a max_count");
    for (std::size_t i = 0; i <= first.size() && world_size <= kMostTriedRanks; ++i) {
      const bool gathers = i == first.size();
      SingleCollectiveTopology collective;
      for (Rank rank = 0; rank < world_size; ++rank)
        collective.of_ranks.push_back(gathers ? topology.gather_routes(rank, world_size)
                                              : topology.all_reduce_routes(rank, world_size).at(i));
      run_and_check_collective(collective, gathers);
    }
  } catch (const std::logic_error& error) {
    return error.what();
  }
  return std::nullopt;
}

bool reduces_then_copies(const Topology& topology, int world_size) {
  std::int64_t additions = 0, chunks = 0;
  for (Rank rank = 0; rank < world_size; ++rank) {
    const Routes routes = topology.all_reduce_routes(rank, world_size).back();
    chunks = routes.chunks;
    for (std::size_t stage = 0; stage < routes.stages.size(); ++stage) {
      const bool reduces = stage < routes.stages.size() / 2;
      for (const Receive& receive : routes.stages[stage].receives) {
        if (receive.combine != (reduces ? Combine::add : Combine::copy)) return false;
        additions += reduces ? 1 : 0;
      }
    }
  }
  return chunks <= world_size && additions == chunks * (world_size - 1);
}

}  // namespace gossamer
