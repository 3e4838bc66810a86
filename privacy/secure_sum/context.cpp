#include "privacy/secure_sum/context.h"

#include <sodium.h>

#include <algorithm>
#include <functional>
#include <numeric>
#include <string>

namespace gossamer::secure_sum {

Context::Context(Terms terms, Plan plan) : terms_(std::move(terms)), plan_(plan) {
  start_crypto();
  digest_ = hash("context", encoded(), plan_);
  if (plan_.neighbours + 1 == size()) return;
  // Shuffle the ring with the terms' digest as the seed, so that all parties derive it without a message.
  std::vector<std::uint64_t> draws(size());
  randombytes_buf_deterministic(draws.data(), draws.size() * sizeof draws[0], hash("ring", digest_).data());
  ring_.resize(size());
  std::iota(ring_.begin(), ring_.end(), 0);
  for (std::size_t i = 1; i < size(); ++i) std::swap(ring_[i], ring_[draws[i] % (i + 1)]);
  place_in_ring_.resize(size());
  for (Position place = 0; place < size(); ++place) place_in_ring_[ring_[place]] = place;
}

Result<Context> Context::of(Terms terms) {
  const auto& cohort = terms.cohort;
  if (terms.scheme > Scheme::two_servers || terms.threat > Threat::lying)
    return malformed("an unknown scheme of secure aggregation");
  if (terms.id.round < 1 || terms.id.number < 0)
    return malformed("sum " + std::to_string(terms.id.number) + " of round " +
                     std::to_string(terms.id.round) + ": expected sums from 0 and rounds from 1");
  if (terms.shape.bits < 1 || terms.shape.bits > 32)
    return malformed(std::to_string(terms.shape.bits) + " bits per value: expected 1 to 32");
  if (terms.shape.bytes() == 0) return malformed("a sum of 0 values: expected at least 1");
  if (std::adjacent_find(cohort.begin(), cohort.end(), std::greater_equal()) != cohort.end() ||
      (!cohort.empty() && cohort.front() < 0))
    return malformed("an invalid cohort: expected ascending ids from 0");
  const auto clients = static_cast<std::uint32_t>(cohort.size());
  const Result<Plan> plan = terms.scheme == Scheme::two_servers
                                ? full_graph_plan(clients, terms.colluding, terms.lost)
                                : choose_plan(clients, terms.colluding, terms.lost, terms.threat);
  if (!plan) return plan.fault();
  return Context(std::move(terms), plan.value());
}

Bytes Context::encoded() const {
  Bytes out;
  put(out, terms_.scheme, terms_.threat, terms_.run, terms_.id, terms_.colluding, terms_.lost, terms_.shape,
      size(), terms_.cohort);
  return out;
}

Result<Context> Context::read(Cursor& in) {
  Terms terms;
  terms.scheme = in.get<Scheme>();
  terms.threat = in.get<Threat>();
  terms.run = in.get<std::uint64_t>();
  terms.id = in.get<SumId>();
  terms.colluding = in.get<std::uint32_t>();
  terms.lost = in.get<std::uint32_t>();
  terms.shape = in.get<Shape>();
  in.get(terms.cohort, in.get<std::uint32_t>());
  if (!in.ok()) return malformed("truncated terms of a secure aggregation");
  return of(std::move(terms));
}

std::optional<Position> Context::position_of(ClientId client) const {
  const auto found = std::lower_bound(terms_.cohort.begin(), terms_.cohort.end(), client);
  if (found == terms_.cohort.end() || *found != client) return std::nullopt;
  return static_cast<Position>(found - terms_.cohort.begin());
}

std::vector<Position> Context::holders(Position position) const {
  std::vector<Position> found(plan_.neighbours + 1);
  std::iota(found.begin(), found.end(), 0);
  if (ring_.empty()) return found;
  const Position first = place_in_ring_.at(position) + size() - plan_.neighbours / 2;
  for (Position& holder : found) holder = ring_[(first + holder) % size()];
  std::sort(found.begin(), found.end());
  return found;
}

std::optional<Fault> check_terms(const Context& context, Scheme scheme, const SiteRules& rules,
                                 bool has_roster) {
  const Terms& terms = context.terms();
  if (terms.scheme != scheme) return malformed("a secure aggregation of another scheme");
  if (terms.run != rules.run) return malformed("a secure aggregation of another run");
  if (context.is_signed() != has_roster)
    return malformed(has_roster ? "a secure aggregation without signatures, but this site has a roster"
                                : "a secure aggregation with signatures, but this site has no roster");
  const auto beyond = [](std::uint32_t given, const char* what, std::uint32_t bound) {
    return malformed("a secure aggregation with " + std::to_string(given) + what + std::to_string(bound));
  };
  if (const auto survivors = context.plan().least_survivors; survivors < rules.least_cohort)
    return beyond(survivors, " survivors: this site expects at least ", rules.least_cohort);
  if (const auto least =
          std::max(rules.least_colluding, clients_in_fraction(rules.colluding, context.size()));
      terms.colluding < least)
    return beyond(terms.colluding, " colluding clients: this site expects at least ", least);
  if (const auto most = clients_in_fraction(rules.lost, context.size()); terms.lost > most)
    return beyond(terms.lost, " lost clients: this site expects at most ", most);
  return std::nullopt;
}

}  // namespace gossamer::secure_sum
