#pragma once

#include "cli/experiment/store.h"

namespace gossamer::experiment {

// Gives each cell that asks for principal directions the data that `gossamer pca` makes of its own. That data
// is made once, in the folder of runs. Throws ConfigError and FileError.
void project_data(Plan& plan, Store& store);

}  // namespace gossamer::experiment
