#include "server/members.h"

#include <algorithm>

namespace gossamer {

std::string Children::name_of(ClientId child) const {
  if (child < named_from) return "client " + std::to_string(child);  // below the aggregators
  return (are_aggregators ? "aggregator " : "client ") + std::to_string(child - named_from);
}

Members::Members(Children children, std::int64_t count)
    : children_(children), here_(static_cast<std::size_t>(count)) {}

bool Members::join(ClientId client) {
  if (here_[index_of(client)]) return false;
  here_[index_of(client)] = true;
  ++present_;
  lost_.erase(client);
  return true;
}

bool Members::leave(ClientId client, const std::string& reason) {
  if (!here_[index_of(client)]) return false;
  here_[index_of(client)] = false;
  --present_;
  lost_[client] = reason;
  return true;
}

std::vector<ClientId> Members::here() const {
  std::vector<ClientId> clients;
  for (std::size_t index = 0; index < here_.size(); ++index) {
    if (here_[index]) clients.push_back(at(index));
  }
  return clients;
}

// Names every lost one of a small federation; of a large one the first, and how many more there are.
std::string Members::too_few(std::int64_t needed) const {
  constexpr std::size_t kMostReasons = 20;
  constexpr std::int64_t kMostNames = 20;
  struct Group {
    std::string reason, names;
    std::int64_t size = 0;
  };
  std::vector<Group> groups;
  std::int64_t unnamed = 0;
  for (const auto& [client, why] : lost_) {
    const std::string name = children_.name_of(client);
    const std::string reason = why.starts_with(name + ", ") ? why.substr(name.size() + 2) : why;
    auto group = std::ranges::find(groups, reason, &Group::reason);
    if (group == groups.end()) {
      if (groups.size() == kMostReasons) {
        ++unnamed;
        continue;
      }
      group = groups.insert(group, {reason, {}});
    }
    if (++group->size <= kMostNames) group->names += (group->size == 1 ? " " : ", ") + name;
  }
  std::string text = std::to_string(present_) + " of " + std::to_string(population()) +
                     (children_.are_aggregators ? " aggregators" : " clients") +
                     " are left, cohort.min_size = " + std::to_string(needed) + "; lost:";
  for (const Group& group : groups) {
    text += group.names;
    if (group.size > kMostNames) text += " and " + std::to_string(group.size - kMostNames) + " more";
    text += " (" + group.reason + ")";
  }
  return unnamed == 0 ? text : text + " and " + std::to_string(unnamed) + " more";
}

}  // namespace gossamer
