#pragma once

#include <set>

#include "comms/frame.h"

namespace gossamer::membership {

// The memberships of which the next one needs a majority: more than half of the ids, or half with the lowest.
// Two such sets always share a peer. Without memberships any peers suffice.
struct Quorum {
  using Ids = std::set<ClientId>;

  std::set<Ids> memberships;

  bool operator==(const Quorum&) const = default;
  // For a peer that has left.
  void remove(ClientId peer);
  // Whether all members of a membership have left.
  bool has_ended() const { return memberships.contains({}); }
  // Returns the absent members of each membership that has any, and no majority among `voters`.
  Ids missing(const Ids& voters, const Ids& present) const;
  void serialize(auto& archive) { archive(memberships); }
};

}  // namespace gossamer::membership
