#pragma once

#include "core/options.h"
#include "core/run_folder.h"

namespace gossamer {

// Warns if the test loss of the run in this folder has risen far above its minimum while its training loss
// fell.
void warn_of_overfitting(const Options& options, const RunFolder& folder, bool has_images);

}  // namespace gossamer
