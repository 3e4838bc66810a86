#pragma once

#include <cstdint>
#include <vector>

namespace gossamer {

struct ScoreBin {
  float score = 0;  // finite
  std::uint32_t count = 0;

  bool operator==(const ScoreBin&) const = default;
};
// Bins in any order. A score may repeat, so two histograms add up by concatenation.
using ScoreHistogram = std::vector<ScoreBin>;

// The scores that a model gives to one class: on the examples of that class, and on all others.
struct ClassScores {
  ScoreHistogram positives, negatives;

  bool operator==(const ClassScores&) const = default;
};

std::int64_t example_count(const ScoreHistogram& histogram) noexcept;

void sort_descending(ScoreHistogram& bins);

struct CurveAreas {
  double auc = 0;  // a tie counts half
  double average_precision = 0;
};
// Returns the areas under the ROC and precision-recall curves. Requires positives and negatives.
CurveAreas curve_areas(const ClassScores& scores);

// Convert a score to an integer with the same order, and back. +0 and -0 give the same integer.
std::uint32_t sort_key_of_score(float score) noexcept;
float score_of_sort_key(std::uint32_t key) noexcept;

}  // namespace gossamer
