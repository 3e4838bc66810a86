#pragma once

#include <vector>

#include "server/actions.h"
#include "server/strategy/strategy.h"

namespace gossamer {

// A strategy's plan for the open round.
class RoundPlan {
 public:
  // Asks the strategy for its plan, and keeps in the ascending `cohort` only the clients that it chooses.
  void make(Strategy& strategy, Round round, std::vector<ClientId>& cohort);
  // Adds its clients' settings to each SendModel, and splits it if they differ.
  void address(Actions& sends) const;

 private:
  Strategy::Plan plan_;
};

}  // namespace gossamer
