#pragma once

#include "compression/pruning/packing.h"
#include "tests/client/session_support.h"

namespace gossamer::sessions {

inline Keys pruned_keys(Keys more = {}) {
  more.insert({"pruning.method", "magnitude"});
  return more;
}

inline Keys summed_keys(Keys more = {}) {
  more.insert({{"privacy.secure_aggregation", "bonawitz"}, {"data.clients", "6"}});
  return more;
}

// As large as layout(), but only matrices are pruned.
inline std::shared_ptr<const ParameterLayout> matrix_layout() {
  return std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"w", {2, 2}, 0, 0, TensorRole::parameter}});
}

inline std::shared_ptr<const Packing> packing_of(Mask::Flags flags) {
  return std::make_shared<const Packing>(*matrix_layout(), std::make_shared<const Mask>(std::move(flags)));
}

}  // namespace gossamer::sessions
