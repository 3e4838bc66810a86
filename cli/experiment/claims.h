#pragma once

#include <string>
#include <vector>

#include "cli/experiment/selection.h"
#include "cli/experiment/store.h"

namespace gossamer::experiment {

enum class Relation { above, below, at_least, at_most, equal };

// One comparison, left RELATION factor * right + offset, which points into the plan. A [claim] section that
// leaves axes unspecified gives one Claim per value of them.
struct Claim {
  struct Side {
    CellSelection::Pick pick = CellSelection::Pick::each;
    std::vector<const Cell*> cells{};
  };

  const Section* section = nullptr;
  std::string text{};
  Measure measure{};
  Relation relation = Relation::above;
  Side left{};   // has no cells if flags have taken them out of the plan
  Side right{};  // has no cells if the right side is only the offset
  double factor = 1;
  double offset = 0;
  double tolerance = 0;
  bool is_judged = true;  // false if a run with --quick is too short to judge the claim
};

// Returns all claims. Throws ConfigError with file and line if one is invalid, names no runs or cannot hold.
std::vector<Claim> claims_of(const Plan& plan);

struct Verdict {
  enum class Kind { holds, tie, fails, fails_as_known, not_judged, not_run };

  Kind kind = Kind::not_run;
  std::string claim{};
  std::string paper{};
  std::string measured{};   // both sides, for verdicts.csv
  std::string statement{};  // the value and its bound, for readers
  std::string note{};
};

Verdict judge(const Claim& claim, RunStore& store);

// Returns a verdict in words, such as "holds" or "fails (known)".
std::string to_text(Verdict::Kind kind);

}  // namespace gossamer::experiment
