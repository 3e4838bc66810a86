#pragma once

#include "compression/qsgd_schedule.h"
#include "core/options.h"
#include "core/settings/run_kind.h"

namespace gossamer {

// Returns whether client.lr changes between rounds. A program without clients may lack their settings.
inline bool has_rate_schedule(const Options& options) {
  return options.schema().find("client.lr_schedule") != nullptr &&
         (options.text("client.lr_schedule") != "constant" || options.integer("client.warmup_rounds") > 0);
}

// Returns whether a client's work depends on the round of the run (WorkTerms::model_round).
inline bool needs_model_round(const Options& options) {
  return has_rate_schedule(options) ||
         (compresses_with(options, UpdateMethod::qsgd) && has_qsgd_schedule(options)) ||
         (compresses_with(options, UpdateMethod::dgc) &&
          options.integer("compression.dgc.warmup_rounds") > 0);
}

}  // namespace gossamer
