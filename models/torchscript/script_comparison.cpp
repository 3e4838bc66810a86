#include "models/torchscript/script_comparison.h"

#include <torch/torch.h>

#include <cmath>
#include <sstream>

namespace gossamer {
namespace {

// Returns the norm of the finite values. A mask may hold infinities; an unexpected one counts as a wrong 0.
double finite_norm(const at::Tensor& tensor) {
  return tensor.nan_to_num(0.0, 0.0, 0.0).norm().item<double>();
}

double l2_distance(const at::Tensor& a, const at::Tensor& b) {
  if (a.sizes() != b.sizes()) return HUGE_VAL;
  return (a.nan_to_num(0.0, 0.0, 0.0) - b.nan_to_num(0.0, 0.0, 0.0)).norm().item<double>();
}

// Describes the first differing result. `perturbed`: the reference's for a slightly changed batch, or null.
std::optional<std::string> first_difference(const TrialResults& expected, const TrialResults& found,
                                            const TrialResults* perturbed) {
  constexpr double kShare = 1e-3, kRounding = 1e-4, kPerturbationFactor = 3;
  for (const auto kind : {&TrialResults::others, &TrialResults::gradients}) {
    // The bound includes the norm of all results of this kind, since some are pure rounding error, such as
    // the gradient of a bias before a batch norm.
    double squares = 0;
    for (const auto& result : expected.*kind) squares += std::pow(finite_norm(result.second), 2);
    for (std::size_t i = 0; i < (expected.*kind).size(); ++i) {
      const auto& [name, right] = (expected.*kind)[i];
      const double size = finite_norm(right), gap = l2_distance(right, (found.*kind)[i].second);
      double bound = kShare * size + kRounding * std::sqrt(squares);
      if (perturbed != nullptr)
        bound += kPerturbationFactor * l2_distance(right, (perturbed->*kind)[i].second);
      if (gap <= bound) continue;
      std::ostringstream text;
      text.precision(2);
      text << name << ", of norm " << size << ", differs by " << gap;
      return text.str();
    }
  }
  return std::nullopt;
}

}  // namespace

// Deep networks amplify rounding, so the bound grows with the reference's own response to a small change of
// the batch. Rounding can also flip a ReLU or a maximum, but hardly in every batch.
std::optional<std::string> find_difference(const ScriptTrial& reference, const ScriptTrial& candidate,
                                           const std::function<at::Tensor()>& draw) {
  constexpr int kBatches = 3;
  constexpr double kPerturbation = 1e-4;
  std::optional<std::string> difference;
  for (int batch = 0; batch < kBatches; ++batch) {
    const at::Tensor features = draw();
    const TrialResults expected = reference(features), found = candidate(features);
    difference = first_difference(expected, found, nullptr);
    if (difference && features.is_floating_point()) {
      const TrialResults perturbed = reference(features + kPerturbation * draw());
      difference = first_difference(expected, found, &perturbed);
    }
    if (!difference) break;
  }
  return difference;
}

}  // namespace gossamer
