// Cho, Wang, Joshi: "Client selection in federated learning: convergence analysis and power-of-choice
// selection strategies", 2020. Of the paper's variants, the one that asks clients nothing more (rpow-d): it
// goes by the loss that each reported when it last took part.
#include <algorithm>
#include <cmath>
#include <tuple>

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
    std::vector<std::tuple<double, double, ClientId>> ranked;
    ranked.reserve(drawn.size());
    for (const ClientId client : drawn) {
      const Participation* const last = last_of(client);
      // Clients without a known loss come first. Chance breaks ties.
      ranked.emplace_back(last == nullptr || std::isnan(last->loss) ? kUnknown : last->loss, rng.uniform(),
                          client);
    }
    std::ranges::sort(ranked, std::greater{});
    drawn.resize(std::min(drawn.size(), static_cast<std::size_t>(size)));
    for (std::size_t i = 0; i < drawn.size(); ++i) drawn[i] = std::get<ClientId>(ranked[i]);
    std::ranges::sort(drawn);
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
