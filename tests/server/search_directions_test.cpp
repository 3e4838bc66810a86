#include "server/optimizers/search_directions.h"

#include <gtest/gtest.h>

#include <cmath>
#include <functional>

#include "server/optimizers/step_search.h"

namespace gossamer {
namespace {

// With exact steps both methods minimise a quadratic of n variables in n steps; steepest descent does not.
TEST(SearchDirections, EndAQuadraticInAsManyStepsAsItHasVariables) {
  const std::vector<double> curvatures{1, 3, 10, 30, 100};
  for (SearchDirections directions : {SearchDirections::lbfgs(5), SearchDirections::conjugate_gradient()}) {
    std::vector<double> gradient{1, 1, 1, 1, 1};
    for (std::size_t k = 0; k < curvatures.size(); ++k) {
      const SearchLine line = directions.next_line(gradient);
      std::vector<double> step = line.direction, change = line.direction;
      for (std::size_t i = 0; i < change.size(); ++i) change[i] *= curvatures[i];
      const double length = -line.slope / inner_product(step, change);
      for (std::size_t i = 0; i < change.size(); ++i) {
        step[i] *= length;
        change[i] *= length;
        gradient[i] += change[i];
      }
      directions.add_pair(step, change);
    }
    EXPECT_LT(std::sqrt(inner_product(gradient, gradient)), 1e-8);
  }
}

TEST(SearchDirections, OfLbfgsMeetTheSecantEquation) {
  auto directions = SearchDirections::lbfgs(2);
  directions.add_pair({1, 0, 0}, {2, 1, 0});
  directions.add_pair({0, 1, 2}, {1, 3, 1});
  const SearchLine line = directions.next_line(std::vector<double>{-1, -3, -1});
  for (std::size_t i = 0; i < 3; ++i) EXPECT_NEAR(line.direction[i], static_cast<double>(i), 1e-14);
  directions.add_pair({1, 0, 0}, {-1, 0, 0});
  EXPECT_FALSE(directions.has_pairs()) << "after negative curvature";
}

// The accepted step, or NaN. `along` returns loss and slope.
double searched_step(const std::function<std::pair<double, double>(double)>& along, double first_step) {
  StepSearch search(along(0).first, along(0).second, first_step, 0.1);
  for (int trials = 0; trials <= StepSearch::kMostTrials; ++trials) {
    const double step = search.step();
    const auto outcome = search.report_trial(along(step).first, along(step).second);
    if (outcome != StepSearch::Outcome::try_again)
      return outcome == StepSearch::Outcome::accepted ? step : NAN;
  }
  ADD_FAILURE() << "the search does not end";
  return NAN;
}

TEST(StepSearch, FindsTheMinimumFromFarAway) {
  const auto overflows = [](double x) { return std::pair(std::exp(x) - 3 * x, std::exp(x) - 3); };
  for (const double first : {1e-9, 0.5, 30.0, 1e9})
    EXPECT_NEAR(searched_step(overflows, first), std::log(3), 0.07) << first;
}

TEST(StepSearch, GoesBySlopesIfLossesAreRounded) {
  const auto rounded = [](double x) { return std::pair(0.5 + 6e-8 * std::sin(99 * x), 1e-11 * (x - 2)); };
  for (const double first : {0.1, 1.0, 50.0}) EXPECT_NEAR(searched_step(rounded, first), 2, 0.2) << first;
}

TEST(StepSearch, AcceptsAKinkAndFailsWithoutDescent) {
  EXPECT_NEAR(searched_step([](double x) { return std::pair(std::abs(x - 1.3), x < 1.3 ? -1. : 1.); }, 1),
              1.3, 0.01);
  EXPECT_TRUE(std::isnan(searched_step([](double x) { return std::pair(1 + x, -1.); }, 1)));
}

}  // namespace
}  // namespace gossamer
