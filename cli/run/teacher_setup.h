#pragma once

#include <optional>

#include "client/datasets/dataset.h"
#include "client/models/files/model_description.h"
#include "core/options.h"

namespace gossamer {

// Before a run: checks distillation.teacher against the data, and sets its checksum. `adopted`: a checksum in
// the options is the server's. Returns the guarantee that the student inherits, if any. Throws ConfigError
// and FileError.
std::optional<PrivacyGuarantee> set_up_teacher(Options& options, const FederatedData& data, bool adopted);

}  // namespace gossamer
