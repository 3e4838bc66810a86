#pragma once

#include <vector>

#include "core/options.h"
#include "server/actions.h"
#include "server/strategy/strategy.h"

namespace gossamer {

// A strategy's plan for the open round.
class RoundPlan {
 public:
  explicit RoundPlan(const Options& options);

  // Leaves in `cohort`, which is ascending, the clients that the strategy chooses.
  void make(Strategy& strategy, Round round, std::vector<ClientId>& cohort);
  // Adds its clients' settings to each SendModel, and divides it if they differ.
  void address(Actions& sends) const;
  // Those of all clients, under a secure sum.
  SharedBytes common_settings() const { return plan_.empty() ? SharedBytes() : plan_.begin()->second; }

 private:
  Strategy::PlanRules rules_;
  std::int64_t hidden_among_ = 0;  // if the cohort is a secret: the number of clients
  Strategy::Plan plan_;
};

}  // namespace gossamer
