#pragma once

#include "core/run_folder.h"
#include "core/types.h"

// A best model that is too large for the checkpoints stays with them as hard links to its files, since a
// later round may replace these, and then be taken back. A file system without links keeps none.
namespace gossamer {

// Links the files, which are those of `round`. The links of one earlier round stay, for the older checkpoint.
void keep_best_files(const RunFolder& folder, Round round);
// Puts back the files of `round`, if they are kept.
void restore_best_files(const RunFolder& folder, Round round);

}  // namespace gossamer
