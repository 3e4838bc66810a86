#pragma once

#include <cstddef>
#include <deque>
#include <span>
#include <vector>

#include "core/checkpoint.h"

namespace gossamer {

double inner_product(std::span<const double> a, std::span<const double> b) noexcept;

// A descent direction, with the arguments for a StepSearch along it.
struct SearchLine {
  std::vector<double> direction;
  double slope = 0;  // the loss's directional derivative: negative, unless the gradient is 0
  double first_step = 1;
  double flatness = 0;
};

// Makes directions from a gradient and the latest steps. Both ends of a remembered step have gradients of the
// same clients, so the memory stays valid if clients come and go.
class SearchDirections {
 public:
  // Liu and Nocedal: On the limited memory BFGS method for large scale optimization, 1989.
  static SearchDirections lbfgs(std::size_t memory) { return {false, memory}; }
  // Hestenes and Stiefel: Methods of conjugate gradients for solving linear systems, 1952; restarted if its
  // coefficient is negative.
  static SearchDirections conjugate_gradient() { return {true, 1}; }

  // Returns the next direction: steepest descent if the memory is empty, or the method's does not descend.
  SearchLine next_line(std::span<const double> gradient) const;
  // Records a step and the resulting change of the gradient. A pair without positive curvature clears the
  // memory.
  void add_pair(std::vector<double> step, std::vector<double> change);
  void clear_pairs() noexcept { pairs_.clear(); }
  std::size_t memory() const noexcept { return memory_; }
  bool has_pairs() const noexcept { return !pairs_.empty(); }

  // Saves the memory as views, not copies.
  void save(CheckpointWriter& writer) const;
  // Loads the memory. Throws FileError unless the vectors have `size` elements.
  void restore(const CheckpointReader& reader, std::size_t size);

 private:
  struct Pair {
    std::vector<double> step, change;
    double curvature;  // the inner product of step and change
  };

  SearchDirections(bool conjugate, std::size_t memory) : conjugate_(conjugate), memory_(memory) {}
  void apply_inverse_hessian(std::span<double> vector) const;

  bool conjugate_;
  std::size_t memory_;
  std::deque<Pair> pairs_;  // the oldest first
};

}  // namespace gossamer
