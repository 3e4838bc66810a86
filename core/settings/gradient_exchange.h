#pragma once

#include <string>

#include "core/options.h"
#include "core/settings/run_kind.h"

// Predicates on the settings of peers that compress each step's gradient, in the CLI or in their own loop.
namespace gossamer {

inline bool is_sync_sgd(const Options& options) {
  return options.schema().find("algorithm.name") != nullptr && options.text("algorithm.name") == "sync_sgd";
}

// Returns whether messages may go straight to the owners of stripes, so that all pairs of peers need a link.
// Methods of 8 bits or more survive the hops of a ring, and a tree has few hops.
inline bool may_use_stripes(const Options& options) {
  if (options.schema().find("compression.all_reduce") == nullptr) return false;
  if (!has_update_compressor(options)) return false;
  const std::string& form = options.text("compression.all_reduce");
  if (form != "fitted" && form != "auto") return form == "stripes";
  return (is_sync_sgd(options) || compresses_with(options, UpdateMethod::eden)) &&
         !has_reduction_tree(options) &&
         !compresses_with(options, UpdateMethod::fp16, UpdateMethod::bf16, UpdateMethod::int8,
                          UpdateMethod::powersgd);
}

// Returns whether dgc's momentum correction is client.momentum, which each peer then applies to its own
// gradient. Clipping needs the mean gradient before any momentum.
inline bool corrects_client_momentum(const Options& options) {
  return is_sync_sgd(options) && compresses_with(options, UpdateMethod::dgc) &&
         options.text("compression.momentum_correction") == "auto" &&
         options.text("client.optimizer") == "sgd" && options.real("client.momentum") > 0 &&
         options.real("client.clip_gradients") == 0;
}

}  // namespace gossamer
