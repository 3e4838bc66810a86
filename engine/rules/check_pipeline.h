#pragma once

#include "core/options.h"

namespace gossamer {

// The defaults of a run of pipelines. They include data.clients, so this comes before the data is read, too.
void set_pipeline_defaults(Options& options);

// Sets pipeline.stages by pipeline.cuts.
void settle_stages(Options& options);

// The rules of pipelines that need arithmetic.
void check_pipeline(const Options& options);

}  // namespace gossamer
