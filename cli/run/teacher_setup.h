#pragma once

#include <optional>

#include "client/datasets/dataset.h"
#include "client/models/files/model_description.h"
#include "core/options.h"

namespace gossamer {

// Checks distillation.teacher against the data before a run, and sets its checksum. If `adopted`, a checksum
// in the options is the server's. Returns the privacy guarantee that the student inherits, if any. Throws
// ConfigError and FileError.
std::optional<PrivacyGuarantee> set_up_teacher(Options& options, const FederatedData& data, bool adopted);

}  // namespace gossamer
