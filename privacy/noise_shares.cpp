#include "privacy/noise_shares.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <utility>

#include "core/cohort/cohort_size.h"
#include "core/error.h"
#include "privacy/accountants/distributed_gaussian.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {
namespace {

// Returns a client's probability of being in a cohort; 1 unless cohorts are Poisson samples.
double poisson_rate(const Options& options) {
  if (options.text("cohort.sampler") != "poisson") return 1;
  const auto size = static_cast<double>(options.integer("cohort.size"));
  return size > 0 ? std::min(1.0, size / static_cast<double>(options.integer("data.clients")))
                  : options.real("cohort.fraction");
}

// Returns Chernoff's bound on the probability that a binomial count is `count`, or further from its mean.
double binomial_tail(std::int64_t count, std::int64_t clients, double rate) {
  const auto part = [](double seen, double expected) {
    return seen > 0 ? seen * std::log(seen / expected) : 0;
  };
  const auto all = static_cast<double>(clients), drawn = static_cast<double>(count);
  return std::exp(-part(drawn, all * rate) - part(all - drawn, all * (1 - rate)));
}

class FailedSumAccountant final : public PrivacyAccountant {
 public:
  explicit FailedSumAccountant(const MakeAccountant& make) : inner_(make()) {}

  double epsilon(double delta) const override {
    return delta > failure_ ? inner_->epsilon(delta - failure_) : std::numeric_limits<double>::infinity();
  }
  double delta(double epsilon) const override { return std::min(1.0, inner_->delta(epsilon) + failure_); }
  std::string explain(double delta) const override {
    return delta > failure_ ? inner_->explain(delta - failure_) : "failed secure aggregations use up delta";
  }

 private:
  void spend(const PrivacyEvent& event) override {
    inner_->add(event);
    failure_ += kSumFailure * static_cast<double>(event.steps);
  }

  std::unique_ptr<PrivacyAccountant> inner_;
  double failure_ = 0;
};

}  // namespace

CohortRange cohort_range(const Options& options) {
  const std::int64_t clients = options.integer("data.clients");
  std::int64_t least = cohort_size(options), most = least;
  if (const double rate = poisson_rate(options); rate < 1) {
    while (least > 0 && binomial_tail(least - 1, clients, rate) > kSumFailure) --least;
    while (most < clients && binomial_tail(most + 1, clients, rate) > kSumFailure) ++most;
  }
  return {static_cast<std::uint32_t>(least), static_cast<std::uint32_t>(most)};
}

NoiseShares noise_shares(const Options& options) {
  const secure_sum::Settings settings = secure_sum::settings_of(options).value();
  const CohortRange range = cohort_range(options);
  std::int64_t survivors = range.most, honest = range.most;
  for (std::int64_t size = range.least; size <= range.most; ++size) {
    const auto clients = static_cast<std::size_t>(size);
    survivors = std::min(survivors, size - settings.most_lost_among(clients));
    honest =
        std::min(honest, size - settings.most_lost_among(clients) - settings.most_colluding_among(clients));
  }
  const bool varies = range.least < range.most;
  if (honest < 2 && varies)
    throw ConfigError("cohort.sampler = poisson: a cohort may have only " + std::to_string(range.least) +
                      " clients, too few to add the noise of privacy.placement = distributed; use "
                      "cohort.sampler = uniform, or larger cohorts");
  if (honest < 2)
    throw ConfigError(
        "privacy.placement = distributed: a cohort of " + std::to_string(range.least) +
        " has fewer than two honest clients with privacy.colluding = " + options.raw("privacy.colluding") +
        " and privacy.lost = " + options.raw("privacy.lost") +
        "; expected smaller shares or a larger cohort");
  // Count at most survivors - 1 shares as secret: even without collusion, a client knows its own share.
  honest = std::min(honest, survivors - 1);
  return {range.most, static_cast<std::uint32_t>(survivors), static_cast<std::uint32_t>(honest), varies};
}

MakeAccountant counting_failed_sums(MakeAccountant make) {
  return [make = std::move(make)] { return std::make_unique<FailedSumAccountant>(make); };
}

// Sampling amplifies privacy only if cohorts stay secret. Ending the run at a client's budget, or dropping
// late clients, depends on the cohorts and so rules it out.
bool accounts_for_client_sampling(const Options& options) {
  return noise_shares(options).hides_cohorts && !privacy_plan(options).target_epsilon &&
         options.real("cohort.deadline_s") == 0;
}

double epsilon_against_outsiders(const Options& options, const DistributedReleases& releases) {
  const PrivacyPlan plan = privacy_plan(options);
  constexpr double kNoGuarantee = std::numeric_limits<double>::infinity();
  if (releases.most_participations == 0) return 0;
  if (plan.noise_multiplier == 0) return kNoGuarantee;
  // Outsiders know no share of the noise, so the colluders' and the server's shares count too.
  const NoiseShares shares = noise_shares(options);
  const double in_sum = shares.hides_cohorts ? shares.most_clients : shares.least_survivors;
  const double multiplier = plan.noise_multiplier * std::sqrt(in_sum / shares.honest);
  if (releases.any_given_up || !accounts_for_client_sampling(options)) {
    const auto accountant = accountants().make(options);
    accountant->add({NoiseKind::gaussian, multiplier, 1, releases.most_participations});
    return accountant->epsilon(plan.delta);
  }
  const double delta = plan.delta - 2 * kSumFailure * static_cast<double>(releases.rounds);
  if (delta <= 0) return kNoGuarantee;
  // The bound for sampling needs only the divergences, so a release of one value stands in for the model.
  constexpr double kUnits = 1e9;
  const DistributedGaussian release{kUnits, 1, multiplier * norm_bound_after_rounding(kUnits, 1), 1};
  return distributed_epsilon(release, poisson_rate(options), releases.rounds, delta).epsilon;
}

}  // namespace gossamer
