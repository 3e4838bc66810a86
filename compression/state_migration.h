#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "compression/compressor.h"

namespace gossamer {

// Converts stored compressor states, concatenated in the order of add(), from an older format. In that
// format, a tensor's piece below compression.min_size was sent uncompressed and had no residual.
class StateMigration {
 public:
  StateMigration() = default;
  // Converts between any two divisions of one vector into pieces, to a state of `floats`. Needs no add().
  StateMigration(std::span<const StatePiece> before, std::span<const StatePiece> now, std::size_t floats);

  // Appends the state of `compressor`, which is compression.up for `part`.
  void add(const Options& options, const ParameterLayout& part, const Compressor& compressor);

  bool is_needed() const noexcept { return old_floats_ != new_floats_; }
  std::size_t old_floats() const noexcept { return old_floats_; }
  std::size_t new_floats() const noexcept { return new_floats_; }
  // Returns the new state, with zeros for pieces without a stored residual. `stored` needs old_floats().
  FloatBuffer convert(std::span<const float> stored) const;

 private:
  struct Copy {
    std::size_t from, to, size;
  };
  void copy_overlap(const StatePiece& before, const StatePiece& now);

  std::vector<Copy> copies_;
  std::size_t old_floats_ = 0, new_floats_ = 0;
};

}  // namespace gossamer
