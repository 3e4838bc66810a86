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

// Makes one link after the other, for a peer whose group changes. One thread.
class LinkSource {
 public:
  virtual ~LinkSource() = default;

  // Returns the address of the next link. Requires that the last link has been destroyed.
  virtual std::string listen() = 0;
  // Once after listen(). May wait for the others as long as `is_wanted` returns true; a fault names a rank,
  // or -1.
  virtual Result<std::unique_ptr<Link>> connect(const Topology& topology, const LinkGroup& group, Rank self,
                                                const std::function<bool()>& is_wanted) = 0;
};

}  // namespace gossamer
