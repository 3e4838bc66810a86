#pragma once

#include <vector>

#include "server/actions.h"
#include "server/strategy/strategy.h"

namespace gossamer {

// A strategy's plan for the open round.
class RoundPlan {
 public:
  // Leaves in `cohort`, which is ascending, the clients that the strategy chooses.
  void make(Strategy& strategy, Round round, std::vector<ClientId>& cohort);
  // Adds its clients' settings to each SendModel, and divides it if they differ.
  void address(Actions& sends) const;

 private:
  Strategy::Plan plan_;
};

}  // namespace gossamer
