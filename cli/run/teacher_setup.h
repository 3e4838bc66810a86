#pragma once

#include <optional>

#include "core/options.h"
#include "datasets/dataset.h"
#include "models/files/model_description.h"

namespace gossamer {

// Checks distillation.teacher against the data before a run, and sets its checksum. If `adopted`, a checksum
// in the options is the server's. Returns the privacy guarantee that the student inherits, if any. Throws
// ConfigError and FileError.
std::optional<PrivacyGuarantee> set_up_teacher(Options& options, const FederatedData& data, bool adopted);

}  // namespace gossamer
