#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "comms/collectives/link.h"

namespace gossamer {

// The peers of one link, by rank.
struct LinkGroup {
  std::uint64_t number = 0;  // segments of a group with another number are dropped
  std::vector<ClientId> members;
  std::vector<std::string> addresses;
};

// Creates successive links for a peer whose group changes. One thread.
class LinkSource {
 public:
  virtual ~LinkSource() = default;

  // Returns the address of the next link. Requires that the last link has been destroyed.
  virtual std::string listen() = 0;
  // Connects the link; call once per listen(). Waits for the others while `is_wanted` returns true. A fault
  // names a rank, or -1.
  virtual Result<std::unique_ptr<Link>> connect(const Topology& topology, const LinkGroup& group, Rank self,
                                                const std::function<bool()>& is_wanted) = 0;
};

}  // namespace gossamer
