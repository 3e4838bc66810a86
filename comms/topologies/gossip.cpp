// Peers without a server or a common sum, each with a model of its own. Lian, Zhang, Zhang, Hsieh, Zhang,
// Liu: Can decentralized algorithms outperform centralized algorithms?, 2017 (D-PSGD); Jin, Yuan, Iandola,
// Keutzer: How to scale distributed deep learning?, 2016 (pairwise); Blot, Picard, Cord, Thome: Gossip
// training for deep learning, 2016 (GoSGD). Of differences: peers/gossip/public_copies.h.
#include "comms/topologies/gossip.h"

#include <algorithm>
#include <utility>

#include "comms/topologies/methods.h"
#include "core/rng.h"

namespace gossamer {
namespace {

class Gossip final : public Topology {
 public:
  explicit Gossip(const Options& options)
      : graph_(options.text("topology.graph")), degree_(options.integer("topology.degree")) {
    const std::string& method = options.text("topology.gossip.method");
    // Gaia's centres have the neighbours of D-PSGD, and rules of their own (peers/gossip/gaia_centre.h).
    settings_.method = method == "d_psgd" || method == "gaia" ? GossipMethod::d_psgd
                       : method == "pairwise"                 ? GossipMethod::pairwise
                       : method == "go_sgd"                   ? GossipMethod::go_sgd
                                                              : GossipMethod::codistillation;
    settings_.weights = options.text("topology.gossip.weights") == "uniform" ? GraphWeights::uniform
                                                                             : GraphWeights::metropolis;
    settings_.overlap = options.flag("topology.gossip.overlap");
    settings_.consensus_step = options.real("topology.gossip.consensus_step");
    settings_.trains_from_shared = options.text("topology.gossip.trains_from") == "shared";
    settings_.probability = options.real("topology.gossip.probability");
    settings_.seed = static_cast<std::uint64_t>(options.integer("run.seed"));
  }

  TopologyKind kind() const noexcept override { return TopologyKind::gossip; }
  std::unique_ptr<GossipPlan> gossip_plan(int peers) const override {
    return std::make_unique<GossipPlan>(make_graph(graph_, peers, degree_, settings_.seed), settings_);
  }

 private:
  std::string graph_;
  std::int64_t degree_;
  GossipSettings settings_;
};

}  // namespace

GossipPlan::GossipPlan(Graph graph, GossipSettings settings)
    : graph_(std::move(graph)), settings_(settings) {}

std::vector<MixingWeight> GossipPlan::row(Rank self, Round round) const {
  if (settings_.method == GossipMethod::d_psgd || settings_.method == GossipMethod::codistillation)
    return mixing_row(graph_, settings_.weights, self);
  const auto other = matched(self, round);
  if (!other) return {{self, 1}};
  return {{std::min(self, *other), 0.5}, {std::max(self, *other), 0.5}};
}

// A maximal matching of the round: the edges in a random order, each taken where both ends are still free.
std::optional<Rank> GossipPlan::matched(Rank self, Round round) const {
  if (std::exchange(matched_round_, round) == round) return partners_[static_cast<std::size_t>(self)];
  std::vector<std::pair<Rank, Rank>> edges;
  for (Rank a = 0; a < graph_.size(); ++a) {
    for (const Rank b : graph_.neighbours[static_cast<std::size_t>(a)]) {
      if (a < b) edges.emplace_back(a, b);
    }
  }
  Rng rng(settings_.seed, Purpose::gossip, 0, static_cast<std::uint64_t>(round));
  for (std::size_t left = edges.size(); left > 1; --left) std::swap(edges[left - 1], edges[rng.below(left)]);
  partners_.assign(graph_.neighbours.size(), std::nullopt);
  for (const auto& [a, b] : edges) {
    auto &of_a = partners_[static_cast<std::size_t>(a)], &of_b = partners_[static_cast<std::size_t>(b)];
    if (!of_a && !of_b) of_a = b, of_b = a;
  }
  return partners_[static_cast<std::size_t>(self)];
}

std::optional<Rank> GossipPlan::partner(Rank self, Round round,
                                        const std::function<bool(Rank)>& present) const {
  Rng rng(settings_.seed, Purpose::gossip, static_cast<std::uint64_t>(self) + 1,
          static_cast<std::uint64_t>(round));
  if (rng.uniform() >= settings_.probability) return std::nullopt;
  std::vector<Rank> here;
  std::ranges::copy_if(graph_.neighbours[static_cast<std::size_t>(self)], std::back_inserter(here), present);
  if (here.empty()) return std::nullopt;
  return here[rng.below(here.size())];
}

std::vector<OptionSpec> gossip_options() {
  return {
      text_option("topology.graph", "ring",
                  "the graph of neighbours: ring, torus, exponential, random_regular, complete, or a file "
                  "with one edge (two client ids) per line; edge weights are ignored; if not set, "
                  "exponential, but a ring for codistillation").shared(),
      integer_option("topology.degree", 4, "random_regular: neighbours per peer").at_least(1),
      text_option("topology.gossip.method", "d_psgd",
                  "bsp: d_psgd (all neighbours) or pairwise (one matching per round); ssp and async: pairwise (if "
                  "not set) or go_sgd; codistillation: set by algorithm.name = codistillation, whose peers "
                  "mix nothing; gaia: peers are centres, which send significant updates to all others")
          .one_of({"d_psgd", "pairwise", "go_sgd", "codistillation", "gaia"}),
      real_option("topology.gossip.significance", 0.01,
                  "gaia: v0; a value is sent in round t once its change exceeds v0 / sqrt(t) of the value")
          .at_least(0)
          .newer(),
      integer_option("topology.gossip.max_lead", 2,
                     "gaia with sync.mode = async: a centre waits while it leads another by more rounds")
          .at_least(0)
          .at_most(100)
          .newer(),
      text_option(
          "topology.gossip.weights", "metropolis",
          "d_psgd: weight of a neighbour, by the degrees of both peers, or by the largest degree of all")
          .one_of({"metropolis", "uniform"}),
      flag_option("topology.gossip.overlap", false,
                  "d_psgd: exchange the models that a round begins with while it trains; needs short rounds, "
                  "and more rounds"),
      real_option("topology.gossip.consensus_step", 0.1,
                  "d_psgd, if compression.down sends differences: fraction of the way to its neighbours' "
                  "mean that a peer moves per round; if not set, about the share of a difference's "
                  "squared norm that a message carries, such as 0.7 with one_bit and 0.05 with top_k")
          .above(0)
          .at_most(1),
      text_option("topology.gossip.trains_from", "own",
                  "if compression.down sends differences: a peer trains from its own model, or from the one "
                  "that it shares with its neighbours; shared if neither this nor the consensus step is set")
          .one_of({"own", "shared"})
          .newer(),
      real_option("topology.gossip.probability", 1, "ssp and async: probability of an exchange after a round of work")
          .above(0)
          .at_most(1),
  };
}

std::unique_ptr<Topology> make_gossip(const Options& options) { return std::make_unique<Gossip>(options); }

}  // namespace gossamer
