#pragma once

// How claims and pictures name cells: "undivided(eamsgd, tau=16|64)", "best grid(fedavg)".
#include <string>
#include <string_view>
#include <vector>

#include "cli/experiment/plan.h"

namespace gossamer::experiment {

// One cell, or several of which the best or the worst counts.
struct CellGroup {
  std::vector<Coordinate> open{};  // the coordinates that tell the groups of a selection apart
  std::vector<const Cell*> cells{};
};

// The cells that a claim or picture names, in groups. It points into the plan.
struct CellSelection {
  enum class Pick { each, best, worst };

  const Sweep* sweep = nullptr;
  Pick pick = Pick::each;
  std::vector<CellGroup> groups{};  // empty if flags have taken these cells out of the plan
};

// Parses a selection. Throws ConfigError with the setting's place if it is invalid, or if it matches no cell
// although no flag has removed any.
CellSelection select_cells(const Plan& plan, const Setting& setting, std::string_view text);

// Returns a label such as "EAMSGD, tau = 4". A value with its own section shows as that section's label, any
// other as "axis = value".
std::string coordinates_label(const std::vector<Coordinate>& coordinates, const Experiment& experiment);

}  // namespace gossamer::experiment
