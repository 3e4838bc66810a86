#pragma once

#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "comms/topologies/graph.h"

namespace gossamer {

// The links of a gossip graph that still work. A link is cut once both its ends have reported its loss: one
// report alone may be the first sign that the other peer is dead, which costs no more than that peer.
class GossipLinks {
 public:
  explicit GossipLinks(Graph graph) : graph_(std::move(graph)) {}

  // Notes that `witness` has lost its link to `other`. Returns false if there is no such link, or for a
  // repeat.
  bool report_loss(ClientId witness, ClientId other);
  bool is_cut(ClientId a, ClientId b) const { return losses_.contains({a, b}) && losses_.contains({b, a}); }
  // Returns the peers of the smallest part, ascending, if the present peers form several parts.
  std::vector<ClientId> smallest_part(const std::function<bool(ClientId)>& is_present) const;

 private:
  Graph graph_;
  std::set<std::pair<ClientId, ClientId>> losses_;
};

}  // namespace gossamer
