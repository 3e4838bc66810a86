#pragma once

#include "core/options.h"
#include "core/settings/run_kind.h"

namespace gossamer {

// Returns whether the steps of a client's optimizer depend on earlier steps.
inline bool has_momentum(const Options& options) {
  return options.text("client.optimizer") != "sgd" || options.real("client.momentum") > 0;
}

// Returns whether clients keep their optimizer's momentum from round to round.
inline bool keeps_momentum(const Options& options) {
  return options.text("client.optimizer_state") == "keep" && has_momentum(options);
}

// Returns whether clients send gradients, and the server makes the steps of their optimizer.
inline bool steps_at_server(const Options& options) {
  const char* const key = "client.optimizer_state";
  return options.schema().find(key) != nullptr && options.text(key) == "server";
}

// Returns whether momentum holds gradients that a private run must protect. DP-SGD's are already noised.
inline bool is_momentum_secret(const Options& options) {
  return is_private_run(options) && !has_example_noise(options);
}

}  // namespace gossamer
