// Iandola, Ashraf, Moskewicz, Keutzer: FireCaffe: near-linear acceleration of deep neural network training on
// compute clusters, 2016. Sums go up a tree of peers, and the root's sum goes back down. Rank 0 is the root,
// and the parent of rank r is (r - 1) / fanout.
#include <algorithm>
#include <cstdint>

#include "comms/topologies/methods.h"

namespace gossamer {
namespace {

class ReductionTree final : public Topology {
 public:
  explicit ReductionTree(int fanout) : fanout_(fanout) {}

  // One stage per level up, then one per level down. A rank adds its children's sums in rank order.
  std::vector<Routes> all_reduce_routes(Rank self, int world_size) const override {
    const std::size_t height = depth_of(world_size - 1), depth = depth_of(self);
    Routes routes;
    routes.sends_stay = true;  // only the parent's answer overwrites a sum that was sent
    routes.stages.resize(2 * height);
    if (self > 0) {
      routes.stages[height - depth].sends.push_back({parent_of(self), 0});
      routes.stages[height + depth - 1].receives.push_back({parent_of(self), 0, Combine::copy});
    }
    for (const Rank child : children_of(self, world_size)) {
      routes.stages[height - depth - 1].receives.push_back({child, 0, Combine::add});
      routes.stages[height + depth].sends.push_back({child, 0});
    }
    return {routes};
  }

  // A share crosses each edge once. Share r reaches the root after r stages, so no two meet on an edge.
  Routes gather_routes(Rank self, int world_size) const override {
    Routes routes;
    routes.chunks = world_size;
    routes.sends_stay = true;
    routes.stages.resize(static_cast<std::size_t>(world_size - 1) + depth_of(world_size - 1));
    if (self > 0) gather_over_edge(routes, self, self);
    for (const Rank child : children_of(self, world_size)) gather_over_edge(routes, self, child);
    return routes;
  }

 private:
  // Adds the steps of `self` on the edge between `lower` and its parent.
  void gather_over_edge(Routes& routes, Rank self, Rank lower) const {
    const std::size_t depth = depth_of(lower);
    const Rank other = self == lower ? parent_of(lower) : lower;
    for (Rank share = 0; share < routes.chunks; ++share) {
      const bool goes_up = is_in_subtree(share, lower);
      const auto at_root = static_cast<std::size_t>(share);
      Stage& stage = routes.stages[goes_up ? at_root - depth : at_root + depth - 1];
      if (goes_up == (self == lower)) {
        stage.sends.push_back({other, share});
      } else {
        stage.receives.push_back({other, share, Combine::copy});
      }
    }
  }

  Rank parent_of(Rank rank) const { return (rank - 1) / fanout_; }

  std::vector<Rank> children_of(Rank rank, int world_size) const {
    const std::int64_t first = std::int64_t{rank} * fanout_ + 1;
    std::vector<Rank> children;
    for (std::int64_t child = first; child < std::min<std::int64_t>(first + fanout_, world_size); ++child)
      children.push_back(static_cast<Rank>(child));
    return children;
  }

  std::size_t depth_of(Rank rank) const {
    std::size_t depth = 0;
    for (; rank > 0; rank = parent_of(rank)) ++depth;
    return depth;
  }

  bool is_in_subtree(Rank rank, Rank top) const {
    while (rank > top) rank = parent_of(rank);
    return rank == top;
  }

  int fanout_;
};

}  // namespace

std::vector<OptionSpec> reduction_tree_options() {
  return {integer_option("topology.reduction_tree.fanout", 2, "children per peer")
              .at_least(2)
              .at_most(65'536)
              .newer()};
}

std::unique_ptr<Topology> make_reduction_tree(const Options& options) {
  return std::make_unique<ReductionTree>(static_cast<int>(options.integer("topology.reduction_tree.fanout")));
}

}  // namespace gossamer
