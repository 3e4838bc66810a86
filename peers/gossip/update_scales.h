#pragma once

#include <memory>

#include "comms/topologies/gossip.h"
#include "core/cohort/client_sizes.h"

namespace gossamer {

// Gossip mixes all models alike, so a peer's examples count by a factor on its own update: its size over the
// mean size. The recorder learns the sizes from the first reports, and tells each peer its factor.
class UpdateScales {
 public:
  explicit UpdateScales(const Options& options);

  // Keeps a peer's first size, so that a resumed run has the same factors.
  void note(ClientId peer, double examples);
  // Returns 1 if the peer's size is not known.
  double of(ClientId peer) const;

  void save(CheckpointWriter& writer) const { sizes_.save(writer); }
  void restore(const CheckpointReader& reader) { sizes_.restore(reader); }

 private:
  std::unique_ptr<GossipPlan> plan_;
  bool is_gaia_;
  double mixing_;  // the share of the way to the neighbours' mean that a peer goes before it trains again
  ClientSizes sizes_;
};

}  // namespace gossamer
