// Cho, Wang, Joshi: "Client selection in federated learning: convergence analysis and power-of-choice
// selection strategies", 2020. Of the paper's variants, the one that asks clients nothing more (rpow-d): it
// goes by the loss that each reported when it last took part.
#include <cmath>

#include "core/rng.h"
#include "server/cohort/listening_sampler.h"
#include "server/cohort/methods.h"

namespace gossamer {
namespace {

class PowerOfChoice final : public ListeningSampler {
 public:
  explicit PowerOfChoice(double candidates) : candidates_(candidates) {}

  std::int64_t drawn_for(std::int64_t size) const override {
    return std::llround(std::ceil(candidates_ * static_cast<double>(size)));
  }

  void choose(std::vector<ClientId>& drawn, std::int64_t size, std::uint64_t seed, Round round) override {
    Rng rng(seed, Purpose::cohort, 1, static_cast<std::uint64_t>(round));
    keep_largest(drawn, size, [&](ClientId client) {
      const double chance = rng.uniform();
      const Participation* const last = last_of(client);
      // Who never took part comes first, in random order.
      return last == nullptr ? kUnknown * (1 + chance) : last->loss;
    });
  }

 private:
  static constexpr double kUnknown = 1e300;

  double candidates_;
};

}  // namespace

std::unique_ptr<CohortSampler> make_power_of_choice_sampler(const Options& options) {
  return std::make_unique<PowerOfChoice>(options.real("cohort.power_of_choice.candidates"));
}

}  // namespace gossamer
