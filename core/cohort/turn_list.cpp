#include "core/cohort/turn_list.h"

#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "core/cohort/cohort_size.h"
#include "core/error.h"
#include "core/rng.h"

namespace gossamer {

TurnList::Terms TurnList::Terms::of(const Options& options) {
  const std::int64_t clients = options.integer("data.clients"), cohort = cohort_size(options);
  constexpr std::int64_t kMostListed = 10'000'000;
  if (clients > kMostListed)
    throw ConfigError("data.clients = " + options.raw("data.clients") +
                      ": with cohort.sampler = turns each process lists them; expected at most " +
                      std::to_string(kMostListed));
  return {clients, cohort + std::min(options.integer("sync.backup_workers"), clients - cohort),
          static_cast<std::uint64_t>(options.integer("run.seed"))};
}

// rounds * size / clients, rounded up, without an overflow.
std::int64_t TurnList::Terms::most_turns(Round rounds) const {
  return rounds / clients * size + (rounds % clients * size + clients - 1) / clients;
}

// Shuffles the clients, since those with close ids often have similar data.
TurnList::TurnList(const Terms& terms)
    : terms_(terms), clients_(static_cast<std::size_t>(terms.clients)), places_(clients_.size()) {
  std::iota(clients_.begin(), clients_.end(), 0U);
  Rng rng(terms.seed, Purpose::cohort);
  for (std::size_t left = clients_.size(); left > 0; --left) {
    std::swap(clients_[left - 1], clients_[rng.below(left)]);
    places_[clients_[left - 1]] = static_cast<std::uint32_t>(left - 1);
  }
}

std::vector<ClientId> TurnList::cohort(Round round) const {
  std::vector<ClientId> cohort(static_cast<std::size_t>(terms_.size));
  auto place = static_cast<std::size_t>(first_list_index(round));
  for (ClientId& client : cohort) client = clients_[place++ % clients_.size()];
  std::ranges::sort(cohort);
  return cohort;
}

bool TurnList::has_turn(ClientId client, Round round) const {
  if (client < 0 || client >= terms_.clients || round < 1) return false;
  const std::int64_t place = places_[static_cast<std::size_t>(client)];
  return (place + terms_.clients - first_list_index(round)) % terms_.clients < terms_.size;
}

Round TurnList::first_turn(ClientId client) const {
  return places_.at(static_cast<std::size_t>(client)) / terms_.size + 1;
}

std::int64_t TurnList::first_list_index(Round round) const {
  return (round - 1) % terms_.clients * terms_.size % terms_.clients;
}

}  // namespace gossamer
