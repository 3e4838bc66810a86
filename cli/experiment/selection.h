#pragma once

// How claims and pictures name cells: "undivided(eamsgd, tau=16|64)", "best grid(fedavg)".
#include <string>
#include <string_view>
#include <vector>

#include "cli/experiment/plan.h"

namespace gossamer::experiment {

// One cell, or several of which the best or the worst counts.
struct Group {
  std::vector<Coordinate> open{};  // on the axes that tell the groups of a selection apart
  std::vector<const Cell*> cells{};
};

// Points into the plan.
struct Selection {
  enum class Pick { each, best, worst };

  const Sweep* sweep = nullptr;
  Pick pick = Pick::each;
  std::vector<Group> groups{};  // empty if flags have taken these cells out of the plan
};

// Throws ConfigError with the setting's place; without flags also if nothing matches.
Selection select_cells(const Plan& plan, const Setting& setting, std::string_view text);

// "EAMSGD, tau = 4": values of variables with sections by their labels, others with the name of their axis.
std::string label_of(const std::vector<Coordinate>& coordinates, const Experiment& experiment);

}  // namespace gossamer::experiment
