// Lai, Zhu, Madhyastha, Chowdhury: "Oort: efficient federated learning via guided participant selection",
// OSDI 2021. A client's utility is its examples times its loss, less if it is slow. The paper takes the root
// of the mean of the squared losses; clients report their mean.
#include <algorithm>
#include <cmath>

#include "core/rng.h"
#include "server/cohort/listening_sampler.h"
#include "server/cohort/methods.h"

namespace gossamer {
namespace {

class UtilitySampler final : public ListeningSampler {
 public:
  UtilitySampler(double explores, double penalty) : explores_(explores), penalty_(penalty) {}

  // Considers all clients.
  std::int64_t drawn_for(std::int64_t) const override { return INT64_MAX; }

  void choose(std::vector<ClientId>& drawn, std::int64_t size, std::uint64_t seed, Round round) override {
    Rng rng(seed, Purpose::cohort, 1, static_cast<std::uint64_t>(round));
    const auto first_known = std::stable_partition(
        drawn.begin(), drawn.end(), [&](ClientId client) { return last_of(client) == nullptr; });
    std::vector<ClientId> known(first_known, drawn.end());
    std::vector<ClientId>& others = drawn;
    others.erase(first_known, others.end());

    const auto wanted = static_cast<std::int64_t>(std::ceil(explores_ * static_cast<double>(size)));
    const std::int64_t explored = std::min(std::max(wanted, size - std::ssize(known)), std::ssize(others));
    keep_largest(others, explored, [&](ClientId) { return rng.uniform(); });
    const Seconds usual = median_round_seconds();
    // Draw clients with a chance in proportion to their utility (Efraimidis, Spirakis: "Weighted random
    // sampling with a reservoir", 2006).
    keep_largest(known, size - explored, [&](ClientId client) {
      return std::log(rng.uniform()) / utility_of(*last_of(client), usual);
    });
    others.insert(others.end(), known.begin(), known.end());
    std::ranges::sort(others);
  }

 private:
  // Returns the median time that clients took for their last round.
  Seconds median_round_seconds() const {
    std::vector<Seconds> seconds;
    for (const auto& [client, part] : heard()) seconds.push_back(part.seconds);
    if (seconds.empty()) return 0;
    const auto middle = seconds.begin() + std::ssize(seconds) / 2;
    std::ranges::nth_element(seconds, middle);
    return *middle;
  }

  double utility_of(const Participation& part, Seconds usual) const {
    const double speed = part.seconds > usual ? std::pow(usual / part.seconds, penalty_) : 1;
    return std::max(part.examples * part.loss * speed, 1e-12);
  }

  double explores_, penalty_;
};

}  // namespace

std::unique_ptr<CohortSampler> make_utility_sampler(const Options& options) {
  return std::make_unique<UtilitySampler>(options.real("cohort.utility.explore"),
                                          options.real("cohort.utility.slowness"));
}

}  // namespace gossamer
