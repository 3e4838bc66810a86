#pragma once

#include "core/options.h"

namespace gossamer {

// The defaults of a run of pipelines. They include data.clients, so this comes before the data is read, too.
void set_pipeline_defaults(Options& options);

// Refuses each key that pipelines are not known to honour, and pipeline.* without stages. After the presets.
void check_pipeline(Options& options);

}  // namespace gossamer
