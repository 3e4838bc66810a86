#include "server/driver/lobby.h"

#include <vector>

namespace gossamer {
namespace {

constexpr std::chrono::seconds kReportInterval{5};
constexpr std::chrono::seconds kReminder{60};
constexpr std::size_t kMostNamedClients = 5;

std::vector<ClientId> missing_from_lobby(const Children& children, std::int64_t population,
                                         const Lobby::IsHere& is_here) {
  std::vector<ClientId> missing;
  for (ClientId client = children.first; client < children.first + population; ++client) {
    if (!is_here(client)) missing.push_back(client);
  }
  return missing;
}

std::optional<std::string> line_of_lobby(const Children& children, std::int64_t population,
                                         std::int64_t needed, const std::vector<ClientId>& missing) {
  const std::int64_t here = population - std::ssize(missing);
  if (here >= needed) return std::nullopt;
  std::string line = std::to_string(here) + " of " + std::to_string(population) +
                     (children.are_aggregators ? " aggregators" : " clients") +
                     " are connected; waiting for ";
  if (needed < population) return line + std::to_string(needed - here) + " more";
  for (std::size_t i = 0; i < missing.size() && i < kMostNamedClients; ++i)
    line += (i > 0 ? ", " : "") + children.name_of(missing[i]);
  if (missing.size() > kMostNamedClients)
    line += " and " + std::to_string(missing.size() - kMostNamedClients) + " more";
  return line;
}

}  // namespace

std::optional<std::string> Lobby::news(const Children& children, std::int64_t population, std::int64_t needed,
                                       const IsHere& is_here, Clock::time_point now) {
  if (!last_) first_ = last_ = now;
  const bool first = reported_count_ == 0;
  if (!first && now - *last_ < kReportInterval) return std::nullopt;
  const std::vector<ClientId> missing = missing_from_lobby(children, population, is_here);
  const std::int64_t here = population - std::ssize(missing);
  if (here == reported_count_ && now - *last_ < kReminder) return std::nullopt;
  reported_count_ = here;
  last_ = now;
  return line_of_lobby(children, population, needed, missing);
}

std::optional<std::string> Lobby::overdue(const Children& children, std::int64_t population,
                                          std::int64_t needed, const IsHere& is_here, Seconds limit,
                                          Clock::time_point now) const {
  if (limit == 0 || std::chrono::duration<Seconds>(now - first_.value_or(now)).count() <= limit)
    return std::nullopt;
  return line_of_lobby(children, population, needed, missing_from_lobby(children, population, is_here));
}

}  // namespace gossamer
