#pragma once

#include <array>
#include <cstddef>

namespace gossamer {

// The style of the n-th curve, equal in pictures and pages. The numbers of colours, dashes and marks are
// coprime, so 140 curves differ, and neighbours differ in mark as well as in colour.
struct SeriesStyle {
  // Okabe and Ito's colours, which people with any kind of colour vision tell apart; without the yellow,
  // which is too pale for a line.
  static constexpr std::array kColours{"#0072B2", "#D55E00", "#009E73", "#CC79A7",
                                       "#E69F00", "#56B4E9", "#000000"};
  static constexpr std::size_t kDashes = 4;  // solid, dashed, dotted, both
  static constexpr std::size_t kMarks = 5;   // disc, square, triangle, diamond, inverted triangle

  explicit constexpr SeriesStyle(std::size_t index)
      : colour(kColours[index % kColours.size()]),
        dash(index / kColours.size() % kDashes),
        mark(index % kMarks) {}

  const char* colour;
  std::size_t dash;
  std::size_t mark;
};

}  // namespace gossamer
