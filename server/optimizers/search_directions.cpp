#include "server/optimizers/search_directions.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "core/error.h"

namespace gossamer {
namespace {

// Directions are conjugate only if each step ends near the minimum of its line.
constexpr double kQuasiNewtonFlatness = 0.9, kConjugateFlatness = 0.1;

void add_multiple(std::span<double> sum, double factor, std::span<const double> term) {
  for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += factor * term[i];
}

std::string pair_section_name(const char* part, std::size_t index) {
  return std::string("line search ") + part + ' ' + std::to_string(index);
}

}  // namespace

double inner_product(std::span<const double> a, std::span<const double> b) noexcept {
  double sum = 0;
  for (std::size_t i = 0; i < a.size(); ++i) sum += a[i] * b[i];
  return sum;
}

SearchLine SearchDirections::next_line(std::span<const double> gradient) const {
  SearchLine steepest{std::vector<double>(gradient.size()), -inner_product(gradient, gradient), 1,
                      conjugate_ ? kConjugateFlatness : kQuasiNewtonFlatness};
  add_multiple(steepest.direction, -1, gradient);
  SearchLine line = steepest;
  steepest.first_step = 1 / std::max(1.0, std::sqrt(-steepest.slope));
  if (pairs_.empty()) return steepest;

  const Pair& last = pairs_.back();
  if (conjugate_) {
    add_multiple(line.direction, std::max(0.0, inner_product(gradient, last.change) / last.curvature),
                 last.step);
  } else {
    apply_inverse_hessian(line.direction);
  }
  line.slope = inner_product(gradient, line.direction);
  // A conjugate direction has no natural length, so first try the step that promises the last step's
  // decrease.
  if (conjugate_) line.first_step = last.curvature / -line.slope;
  const bool descends = line.slope < 0 && std::isfinite(line.slope) && std::isfinite(line.first_step);
  return descends ? line : steepest;
}

// The two-loop recursion of L-BFGS.
void SearchDirections::apply_inverse_hessian(std::span<double> vector) const {
  std::vector<double> shares(pairs_.size());
  for (std::size_t i = pairs_.size(); i-- > 0;) {
    shares[i] = inner_product(pairs_[i].step, vector) / pairs_[i].curvature;
    add_multiple(vector, -shares[i], pairs_[i].change);
  }
  const Pair& last = pairs_.back();
  const double scale = last.curvature / inner_product(last.change, last.change);
  for (double& value : vector) value *= scale;
  for (std::size_t i = 0; i < pairs_.size(); ++i) {
    const double back = inner_product(pairs_[i].change, vector) / pairs_[i].curvature;
    add_multiple(vector, shares[i] - back, pairs_[i].step);
  }
}

void SearchDirections::add_pair(std::vector<double> step, std::vector<double> change) {
  const double curvature = inner_product(step, change);
  if (!(curvature > 0)) {
    clear_pairs();
    return;
  }
  if (pairs_.size() == memory_) pairs_.pop_front();
  pairs_.push_back({std::move(step), std::move(change), curvature});
}

void SearchDirections::save(CheckpointWriter& writer) const {
  for (std::size_t i = 0; i < pairs_.size(); ++i) {
    writer.add_array<double>(pair_section_name("step", i), pairs_[i].step);
    writer.add_array<double>(pair_section_name("change", i), pairs_[i].change);
  }
}

void SearchDirections::restore(const CheckpointReader& reader, std::size_t size) {
  clear_pairs();
  for (std::size_t i = 0; reader.has(pair_section_name("step", i)); ++i) {
    const auto step = reader.array<double>(pair_section_name("step", i));
    const auto change = reader.array<double>(pair_section_name("change", i));
    if (step.size() != size || change.size() != size)
      throw FileError("checkpoint: the memory of the line search does not fit the model");
    add_pair({step.begin(), step.end()}, {change.begin(), change.end()});
  }
}

}  // namespace gossamer
