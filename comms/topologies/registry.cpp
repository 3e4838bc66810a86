#include "comms/topologies/methods.h"

#include "comms/topologies/tree.h"
#include "core/settings/added_methods.h"
#include "core/settings/gradient_exchange.h"

namespace gossamer {
namespace {

template <std::unique_ptr<Topology> (*make)(const Options&)>
std::unique_ptr<Topology> with_stripes(const Options& options) {
  auto topology = make(options);
  if (may_use_stripes(options)) topology->link_all_ranks();
  return topology;
}

}  // namespace

const Registry<Topology>& topologies() {
  static const Registry<Topology> table{
      "topologies",
      "topology.name",
      "parameter_server",
      "the communication topology: a server, a tree, all-reduce or gossip",
      with_added<Topology>("topology.name",
      {{{"parameter_server", "clients send updates to a server, which sends them its model", "", {}},
        make_parameter_server},
       {{"tree", "a server, aggregators below it on one or more levels, and clients below these",
         "Liu, Zhang, Song, Letaief: Client-edge-cloud hierarchical federated learning, 2020",
         tree_options()},
        make_tree},
       {{"ring",
         "ring all-reduce among peers: a reduce-scatter, then an all-gather",
         "Patarasuk, Yuan: Bandwidth optimal all-reduce algorithms for clusters of workstations, 2009",
         {}},
        with_stripes<make_ring>},
       {{"grouped_ring",
         "hierarchical all-reduce: a ring in each group, and rings across the groups; for groups whose "
         "members are near each other",
         "Li, Park, Alian, Yuan, Qu, Pan, Wang, Schwing, Esmaeilzadeh, Kim: A network-centric "
         "hardware/algorithm co-design to accelerate distributed training of deep neural networks, 2018",
         grouped_ring_options()},
        with_stripes<make_grouped_ring>},
       {{"reduction_tree", "tree all-reduce among peers: a reduce to the root, then a broadcast",
         "Iandola, Ashraf, Moskewicz, Keutzer: FireCaffe: near-linear acceleration of deep neural network "
         "training on compute clusters, 2016",
         reduction_tree_options()},
        with_stripes<make_reduction_tree>},
       {{"all_to_all",
         "all-reduce in which each peer sends its vector to every other and adds in rank order",
         "",
         {}},
        with_stripes<make_all_to_all>},
       {{"mpi_allreduce", "all-reduce by MPI_Allreduce (under mpirun only)", "", {}}, make_mpi_allreduce},
       {{"gossip", "peers with a model each, which mix it with their neighbours'",
         "Lian, Zhang, Zhang, Hsieh, Zhang, Liu: Can decentralized algorithms outperform centralized "
         "algorithms?, 2017; Jin, Yuan, Iandola, Keutzer: How to scale distributed deep learning?, 2016; "
         "Blot, Picard, Cord, Thome: Gossip training for deep learning, 2016; Koloskova, Stich, Jaggi: "
         "Decentralized stochastic optimization and gossip algorithms with compressed communication, 2019; "
         "Hsieh et al.: Gaia: geo-distributed machine learning approaching LAN speeds, 2017",
         gossip_options()},
        make_gossip}})};
  return table;
}

TopologyKind kind_of_topology(const std::string& name) {
  auto schema = std::make_shared<OptionSchema>();
  schema->add(integer_option("run.seed", 0, ""));
  add_methods(*schema, topologies().describe());
  Options options(schema);
  options.set("topology.name", name);
  return topologies().make(options)->kind();
}

}  // namespace gossamer
