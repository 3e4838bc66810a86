#pragma once

#include <set>

#include "comms/frame.h"

namespace gossamer::membership {

// The earlier memberships. The next one needs a majority of each: more than half of its ids, or half
// including the lowest id. Two majorities always share a peer. Without memberships any peers suffice.
struct Quorum {
  using Ids = std::set<ClientId>;

  std::set<Ids> memberships;

  bool operator==(const Quorum&) const = default;
  // Removes a peer that has left from all memberships.
  void remove(ClientId peer);
  // Returns whether all members of some membership have left.
  bool has_empty_membership() const { return memberships.contains({}); }
  // Returns the members that are not `present`, from each membership in which `voters` lack a majority.
  Ids missing_members(const Ids& voters, const Ids& present) const;
  void serialize(auto& archive) { archive(memberships); }
};

}  // namespace gossamer::membership
