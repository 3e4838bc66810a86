#include "client/trainers/fixed_loss.h"

#include <torch/torch.h>

#include <algorithm>
#include <string>
#include <vector>

#include "core/error.h"

namespace gossamer {

void require_fixed_loss(const Options& options, Model& model, const ExampleShape& shape) {
  constexpr std::int64_t kExamples = 8;
  std::vector<std::int64_t> extents{kExamples};
  extents.insert(extents.end(), shape.features.begin(), shape.features.end());
  const at::Tensor numbers = at::arange(kExamples * shape.feature_count(), at::kLong).view(extents);
  at::Tensor features = model.trial_features(kExamples);
  if (!features.defined())
    features = shape.kind == FeatureKind::tokens ? numbers.remainder(shape.classes)
                                                 : numbers.mul(7).remainder(11).add(1).to(at::kFloat).div(12);
  const FloatBuffer before(model.values().begin(), model.values().end());
  model.set_training(true);
  const auto outputs = [&](std::uint64_t seed) {
    model.set_randomness(Rng(seed, Purpose::dropout));
    return model.forward(features).detach().nan_to_num();
  };
  const bool draws = !at::equal(outputs(1), outputs(2));
  const bool moves = !std::ranges::equal(std::as_bytes(model.values()), std::as_bytes(std::span(before)));
  model.reset_local_state();
  if (!draws && !moves) return;
  const std::string key = options.text("model.file").empty() ? "model.name" : "model.file";
  throw ConfigError(key + " = " + options.text(key) + ": " +
                    (moves ? "it keeps running statistics, as batch norm does"
                           : "it draws random numbers, as dropout does") +
                    ", and algorithm.name = " + options.text("algorithm.name") +
                    " needs a loss that depends on the parameters alone; use a model without such layers, or "
                    "algorithm.name = fedavg");
}

}  // namespace gossamer
