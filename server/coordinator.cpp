#include "server/coordinator.h"

#include <stdexcept>

namespace gossamer {

std::vector<ClientId> Coordinator::present() const {
  std::vector<ClientId> clients;
  const ClientId first = children().first;
  for (ClientId client = first; client < first + population(); ++client) {
    if (is_present(client)) clients.push_back(client);
  }
  return clients;
}

std::vector<Event> Coordinator::roll_call() const {
  std::vector<Event> roll;
  for (const ClientId client : present()) roll.emplace_back(Joined{client});
  roll.emplace_back(Begin{});
  return roll;
}

void Coordinator::use(Strategy&) { throw std::logic_error("this coordinator takes no strategy"); }

}  // namespace gossamer
