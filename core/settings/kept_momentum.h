#pragma once

#include "core/options.h"
#include "core/settings/run_kind.h"

namespace gossamer {

// Whether the steps of a client's optimizer depend on earlier ones.
inline bool has_momentum(const Options& options) {
  return options.text("client.optimizer") != "sgd" || options.real("client.momentum") > 0;
}

// Whether clients keep that from round to round.
inline bool keeps_momentum(const Options& options) {
  return options.text("client.optimizer_state") == "keep" && has_momentum(options);
}

// Whether it is made of gradients that a private run has to protect. Those of DP-SGD have their noise.
inline bool is_momentum_secret(const Options& options) {
  return is_private_run(options) && !has_example_noise(options);
}

}  // namespace gossamer
