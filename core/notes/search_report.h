#pragma once

#include <cmath>
#include <cstdint>

namespace gossamer {

enum class SearchEnd : std::int64_t { none, converged, converged_on_fewer, stalled };

// The result of one round's line search.
struct SearchReport {
  std::int64_t exchanges = 0;
  double gradient_max = 0;  // the largest gradient component at the round's new model
  SearchEnd end = SearchEnd::none;

  bool is_sane() const {
    return exchanges > 0 && std::isfinite(gradient_max) && gradient_max >= 0 && end >= SearchEnd::none &&
           end <= SearchEnd::stalled;
  }
};

// Returns the text for the summary's stopped_by.
inline const char* name_of(SearchEnd end) {
  if (end == SearchEnd::stalled) return "stalled";
  return end == SearchEnd::converged ? "converged" : "converged_on_fewer_clients";
}

}  // namespace gossamer
