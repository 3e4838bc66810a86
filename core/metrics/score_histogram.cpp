#include "core/metrics/score_histogram.h"

#include <algorithm>
#include <array>
#include <bit>
#include <functional>
#include <utility>

namespace gossamer {
namespace {

constexpr std::uint32_t kScoreSign = 0x8000'0000U;

}  // namespace

// A radix sort: with ten classes, std::sort would take as long as the evaluation of a small model.
void sort_descending(ScoreHistogram& bins) {
  constexpr std::size_t kFewBins = 256;
  if (bins.size() < kFewBins) {
    std::ranges::sort(bins, std::greater<>(), &ScoreBin::score);
    return;
  }
  constexpr unsigned kBits = 11, kDigits = 1U << kBits, kPasses = 3;
  const auto digit = [](const ScoreBin& bin, unsigned pass) {
    return (~sort_key_of_score(bin.score) >> (pass * kBits)) % kDigits;
  };
  std::vector<std::array<std::size_t, kDigits>> places(kPasses);
  for (const ScoreBin& bin : bins) {
    for (unsigned pass = 0; pass < kPasses; ++pass) ++places[pass][digit(bin, pass)];
  }
  ScoreHistogram moved(bins.size());
  for (unsigned pass = 0; pass < kPasses; ++pass) {
    std::size_t begin = 0;
    for (std::size_t& place : places[pass]) begin += std::exchange(place, begin);
    for (const ScoreBin& bin : bins) moved[places[pass][digit(bin, pass)]++] = bin;
    bins.swap(moved);
  }
}

std::uint32_t sort_key_of_score(float score) noexcept {
  const auto bits = std::bit_cast<std::uint32_t>(score + 0.0F);
  return bits ^ ((0U - (bits >> 31U)) | kScoreSign);
}

float score_of_sort_key(std::uint32_t key) noexcept {
  return std::bit_cast<float>((key & kScoreSign) != 0 ? key ^ kScoreSign : ~key);
}

std::int64_t example_count(const ScoreHistogram& histogram) noexcept {
  std::int64_t count = 0;
  for (const ScoreBin& bin : histogram) count += bin.count;
  return count;
}

CurveAreas curve_areas(const ClassScores& scores) {
  ScoreHistogram positives = scores.positives, negatives = scores.negatives;
  sort_descending(positives);
  sort_descending(negatives);
  const auto all_negatives = static_cast<double>(example_count(negatives));
  double found = 0, mistaken = 0, pairs = 0, precisions = 0;
  auto negative = negatives.begin();
  for (auto positive = positives.begin(); positive != positives.end();) {
    const float threshold = positive->score;
    double here = 0, tied = 0;
    for (; positive != positives.end() && positive->score == threshold; ++positive) here += positive->count;
    for (; negative != negatives.end() && negative->score > threshold; ++negative)
      mistaken += negative->count;
    for (; negative != negatives.end() && negative->score == threshold; ++negative) tied += negative->count;
    found += here;
    mistaken += tied;
    pairs += here * (all_negatives - mistaken + tied / 2);
    precisions += here * found / (found + mistaken);
  }
  return {pairs / (found * all_negatives), precisions / found};
}

}  // namespace gossamer
