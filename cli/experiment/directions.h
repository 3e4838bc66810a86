#pragma once

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Points each cell that asks for principal directions to its data as projected by `gossamer pca`. Each
// projection is made once, in the folder of runs. Throws ConfigError and FileError.
void project_data_by_pca(Plan& plan, RunStore& store);

}  // namespace gossamer::experiment
