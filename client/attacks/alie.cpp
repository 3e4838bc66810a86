// Baruch, Baruch, Goldberg: "A little is enough: circumventing defenses for distributed learning", NeurIPS
// 2019. All attackers send the mean of the honest updates minus z standard deviations. With n clients, m of
// them attackers, z is the largest value for which n / 2 + 1 - m honest updates lie further from the mean.
#include <cmath>
#include <numbers>

#include "client/attacks/forgery.h"

namespace gossamer {
namespace {

// Returns the quantile of the standard normal distribution at the probability `below`.
double normal_quantile(double below) {
  double low = -10, high = 10;
  for (int i = 0; i < 60; ++i) {
    const double middle = (low + high) / 2;
    (0.5 * std::erfc(-middle / std::numbers::sqrt2) < below ? low : high) = middle;
  }
  return low;
}

double max_z_score(std::int64_t clients, std::int64_t bad) {
  const std::int64_t honest = clients - bad, needed = std::max<std::int64_t>(0, clients / 2 + 1 - bad);
  if (honest <= needed) return 0;
  return std::max(0.0, normal_quantile(static_cast<double>(honest - needed) / static_cast<double>(honest)));
}

class Alie final : public Attack {
 public:
  explicit Alie(double deviations) : deviations_(static_cast<float>(deviations)) {}
  bool estimates() const override { return true; }
  void forge(std::span<float> update, const Estimate& estimate, Rng&) const override {
    for (std::size_t i = 0; i < update.size(); ++i)
      update[i] = estimate.mean[i] - deviations_ * estimate.deviation[i];
  }

 private:
  float deviations_;
};

}  // namespace

std::unique_ptr<Attack> make_alie(const Options& options) {
  const double given = options.real("attack.alie.deviations");
  return std::make_unique<Alie>(
      given > 0 ? given : max_z_score(options.integer("data.clients"), options.integer("attack.clients")));
}

}  // namespace gossamer
