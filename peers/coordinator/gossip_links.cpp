#include "peers/coordinator/gossip_links.h"

#include <algorithm>

namespace gossamer {

bool GossipLinks::report_loss(ClientId witness, ClientId other) {
  return std::ranges::contains(graph_.neighbours[static_cast<std::size_t>(witness)], other) &&
         losses_.emplace(witness, other).second;
}

std::vector<ClientId> GossipLinks::smallest_part(const std::function<bool(ClientId)>& is_present) const {
  std::vector<std::vector<ClientId>> parts;
  std::vector<char> is_reached(graph_.neighbours.size());
  const auto reach = [&](ClientId peer) {
    return is_present(peer) && std::exchange(is_reached[static_cast<std::size_t>(peer)], 1) == 0;
  };
  for (ClientId first = 0; first < graph_.size(); ++first) {
    if (!reach(first)) continue;
    std::vector<ClientId>& part = parts.emplace_back(1, first);
    for (std::size_t i = 0; i < part.size(); ++i) {
      for (const Rank next : graph_.neighbours[static_cast<std::size_t>(part[i])]) {
        if (!is_cut(part[i], next) && reach(next)) part.push_back(next);
      }
    }
    std::ranges::sort(part);
  }
  if (parts.size() < 2) return {};
  return std::ranges::min(parts, {}, &std::vector<ClientId>::size);
}

}  // namespace gossamer
