#include "peers/gossip/update_scales.h"

#include <algorithm>

#include "comms/topologies/topology.h"
#include "compression/model_codec.h"

namespace gossamer {
namespace {

double share_of_mixing(const Options& options, const GossipSettings& settings) {
  if (settings.overlap) return 0;
  if (settings.method != GossipMethod::d_psgd) return settings.probability / 2;
  return sends_differences(options) ? settings.consensus_step : 1;
}

}  // namespace

UpdateScales::UpdateScales(const Options& options)
    : plan_(topologies().make(options)->gossip_plan(static_cast<int>(options.integer("data.clients")))),
      is_gaia_(options.text("topology.gossip.method") == "gaia"),
      mixing_(share_of_mixing(options, plan_->settings())) {}

void UpdateScales::note(ClientId peer, double examples) {
  if (examples > 0 && sizes_.of(peer) == 0) sizes_.note(peer, examples);
}

double UpdateScales::of(ClientId peer) const {
  const auto size = static_cast<double>(sizes_.of(peer));
  if (size == 0) return 1;
  if (is_gaia_) return size / sizes_.mean();  // all centres get it, divided by their number
  const auto self = static_cast<Rank>(peer);
  const auto& neighbours = plan_->graph().neighbours[static_cast<std::size_t>(peer)];
  const bool mixes_all = plan_->settings().method == GossipMethod::d_psgd;
  // The mean size in the mix that this peer trains from next. If that exceeds the mean of all, it takes its
  // place: so no model moves further than an update, whatever a peer claims, and large neighbours do not
  // overshoot together.
  double mixed = size;
  for (const MixingWeight& entry : mixing_row(plan_->graph(), plan_->settings().weights, self)) {
    const auto other = static_cast<double>(sizes_.of(entry.peer));
    if (entry.peer == self || other == 0) continue;
    mixed +=
        mixing_ * (mixes_all ? entry.weight : 1 / static_cast<double>(neighbours.size())) * (other - size);
  }
  return size / std::max(sizes_.mean(), mixed);
}

}  // namespace gossamer
