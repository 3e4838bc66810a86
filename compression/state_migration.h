#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "compression/compressor.h"

namespace gossamer {

// Up to commit e41dd70c, a piece of a tensor below compression.min_size travelled uncompressed, and had no
// residual. This converts such a stored state of several compressors, which lie one after another.
class StateMigration {
 public:
  StateMigration() = default;
  // Instead of add(): between any two cuts of one vector, into a state of `floats`.
  StateMigration(std::span<const StatePiece> before, std::span<const StatePiece> now, std::size_t floats);

  // `compressor` is that of compression.up for `part`.
  void add(const Options& options, const ParameterLayout& part, const Compressor& compressor);

  bool is_needed() const noexcept { return old_floats_ != new_floats_; }
  std::size_t old_floats() const noexcept { return old_floats_; }
  // Requires at least old_floats(). Pieces without a stored residual get zeros.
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
