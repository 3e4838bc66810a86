#include "server/strategy/round_plan.h"

#include <numeric>
#include <utility>

#include "comms/work_settings.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {

RoundPlan::RoundPlan(const Options& options) {
  if (secure_sum::is_chosen(options))
    rules_ = {"privacy.secure_aggregation hides a client only among clients that the server has not picked",
              true};
  // A model that depended on the cohort would give it away, and epsilon counts on its secrecy.
  if (has_noisy_sums(privacy_plan(options).placement)) {
    rules_.needs_all = "with this privacy.placement, epsilon rests on the cohorts of cohort.sampler";
    hidden_among_ = options.integer("data.clients");
  }
}

void RoundPlan::make(Strategy& strategy, Round round, std::vector<ClientId>& cohort) {
  std::vector<ClientId> everybody(static_cast<std::size_t>(hidden_among_));
  std::iota(everybody.begin(), everybody.end(), 0);
  plan_ = strategy.plan(round, hidden_among_ > 0 ? everybody : cohort, rules_);
  std::erase_if(cohort, [&](ClientId client) { return !plan_.contains(client); });
}

void RoundPlan::address(Actions& sends) const {
  for (Action& action : std::exchange(sends, {})) {
    SendModel bare = std::get<SendModel>(std::move(action));
    const SharedBytes* last = nullptr;
    for (const ClientId client : std::exchange(bare.clients, {})) {
      const SharedBytes& settings = plan_.at(client);
      if (last == nullptr || last->owner != settings.owner)
        std::get<SendModel>(sends.emplace_back(bare)).model.payload =
            with_settings(bare.model.payload, settings);
      std::get<SendModel>(sends.back()).clients.push_back(client);
      last = &settings;
    }
  }
}

}  // namespace gossamer
