#pragma once

#include <string>

#include "core/options.h"

// Questions about peers that compress the gradient of each step, in the CLI or in a loop of their own.
namespace gossamer {

inline bool is_sync_sgd(const Options& options) {
  return options.schema().find("algorithm.name") != nullptr && options.text("algorithm.name") == "sync_sgd";
}

// Returns whether messages may go straight to the owners of stripes, so that all pairs of peers need a link.
// Methods of 8 bits or more survive the hops of a ring, and a tree has few hops.
inline bool may_use_stripes(const Options& options) {
  if (options.schema().find("compression.all_reduce") == nullptr) return false;
  const std::string &form = options.text("compression.all_reduce"), &method = options.text("compression.up");
  if (method == "none" || form != "fitted") return method != "none" && form == "stripes";
  return is_sync_sgd(options) && options.text("topology.name") != "reduction_tree" && method != "fp16" &&
         method != "bf16" && method != "int8" && method != "powersgd";
}

// Returns whether dgc's momentum correction is client.momentum, which each peer then applies to its own
// gradient. Clipping needs the mean gradient before any momentum.
inline bool corrects_client_momentum(const Options& options) {
  return is_sync_sgd(options) && options.text("compression.up") == "dgc" &&
         options.text("compression.momentum_correction") == "auto" &&
         options.text("client.optimizer") == "sgd" && options.real("client.momentum") > 0 &&
         options.real("client.clip_gradients") == 0;
}

}  // namespace gossamer
