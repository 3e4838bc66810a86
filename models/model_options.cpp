#include "models/model_options.h"

#include <algorithm>

#include "core/settings/added_methods.h"

namespace gossamer {

void choose_default_model(Options& options, const ExampleShape& shape) {
  constexpr std::int64_t kSmallestImage = 16;  // lenet's
  if (has_users_module(options)) return;
  const auto& extents = shape.features;
  if (shape.kind == FeatureKind::tokens) {
    options.set_default("model.name", "char_lstm");
  } else if (extents.size() < 2 || std::min(extents.back(), extents[extents.size() - 2]) < kSmallestImage) {
    options.set_default("model.name", "mlp");
  }
}

}  // namespace gossamer
