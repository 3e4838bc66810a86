#include "server/strategy/round_plan.h"

#include <utility>

#include "comms/messages/work_settings.h"

namespace gossamer {

void RoundPlan::make(Strategy& strategy, Round round, std::vector<ClientId>& cohort) {
  plan_ = strategy.plan(round, cohort);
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
