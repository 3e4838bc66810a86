#pragma once

#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

// Whether this server needs no data: its clients have their own, and it evaluates nothing.
bool needs_no_data(const Options& options);

// No examples of the shape that the configuration says: data.classes, and data.columns or data.features.
// Throws ConfigError if one of them is missing.
std::unique_ptr<FederatedData> make_absent_data(const Options& options);

}  // namespace gossamer
