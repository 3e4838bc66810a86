#include "server/aggregators/methods.h"

namespace gossamer {
namespace {

const char* const kYin =
    "Yin, Chen, Ramchandran, Bartlett: Byzantine-robust distributed learning: towards optimal statistical "
    "rates, "
    "2018";
const char* const kKrum =
    "Blanchard, El Mhamdi, Guerraoui, Stainer: Machine learning with adversaries: Byzantine tolerant "
    "gradient "
    "descent, 2017";

OptionSpec bad_clients(const std::string& key) {
  return integer_option(key, 2, "bad clients (f) that a round may have; it needs 2 f + 3 updates")
      .at_least(0)
      .at_most(1 << 20)
      .newer();
}

}  // namespace

// All but the mean keep the updates of a round.
const Registry<Aggregator>& aggregators() {
  static const Registry<Aggregator> table{
      "aggregators",
      "server.aggregator",
      "mean",
      "how a round's updates are aggregated; all but mean withstand bad clients",
      {{{"mean",
         "weighted mean over the sampled cohort",
         "McMahan et al., Communication-efficient learning of deep networks from decentralized data, 2017",
         {}},
        make_mean},
       {{"median", "coordinate-wise median", kYin, {}}, make_median},
       {{"trimmed_mean",
         "coordinate-wise mean without the smallest and largest values",
         kYin,
         {real_option(
              "server.trimmed_mean.share", 0.2,
              "share of the updates that is left out at each end; above 0, at least one of three or more")
              .at_least(0)
              .at_most(0.5)
              .newer()}},
        make_trimmed_mean},
       {{"krum",
         "the one update that is nearest to its neighbours",
         kKrum,
         {bad_clients("server.krum.bad_clients")}},
        make_krum},
       {{"multi_krum",
         "the mean of the updates that are nearest to their neighbours, all but f",
         kKrum,
         {bad_clients("server.multi_krum.bad_clients")}},
        make_multi_krum},
       {{"geometric_median",
         "the vector with the least sum of distances to the updates",
         "Pillutla, Kakade, Harchaoui: Robust aggregation for federated learning, 2022",
         {integer_option("server.geometric_median.iterations", 8,
                         "iterations that approximate the geometric median")
              .at_least(1)
              .at_most(1000)
              .newer()}},
        make_geometric_median},
       {{"centered_clipping",
         "moves a centre by the updates' differences from it, each clipped to a radius",
         "Karimireddy, He, Jaggi: Learning from history for Byzantine robust optimization, 2021",
         {real_option("server.centered_clipping.radius", 0, "the radius; 0: the median of the distances")
              .at_least(0)
              .newer(),
          integer_option("server.centered_clipping.iterations", 5, "moves of the centre per round")
              .at_least(1)
              .at_most(1000)
              .newer(),
          flag_option("server.centered_clipping.history", true,
                      "the centre begins at the last round's result; false, and below the root of a tree: at "
                      "zero")
              .newer()}},
        make_centered_clipping}}};
  return table;
}

std::unique_ptr<Aggregator> make_aggregator(const Options& options) {
  auto aggregator = aggregators().make(options);
  const std::int64_t bad = options.integer("server.neighbour_mixing");
  return bad > 0 ? make_neighbour_mixing(std::move(aggregator), bad) : std::move(aggregator);
}

}  // namespace gossamer
