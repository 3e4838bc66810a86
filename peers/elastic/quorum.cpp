// Jajodia, Mutchler: Dynamic Voting Algorithms for Maintaining the Consistency of a Replicated Database,
// 1990.
#include "peers/elastic/quorum.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace gossamer::membership {

void Quorum::remove(ClientId peer) {
  for (Ids members : std::exchange(memberships, {})) {
    members.erase(peer);
    memberships.insert(std::move(members));
  }
}

Quorum::Ids Quorum::missing_members(const Ids& voters, const Ids& present) const {
  Ids absent;
  for (const Ids& members : memberships) {
    const auto votes = std::ranges::count_if(members, [&](ClientId id) { return voters.contains(id); });
    const bool has_lowest = votes > 0 && voters.contains(*members.begin());
    if (2 * votes + (has_lowest ? 1 : 0) <= std::ssize(members))
      std::ranges::set_difference(members, present, std::inserter(absent, absent.end()));
  }
  return absent;
}

}  // namespace gossamer::membership
