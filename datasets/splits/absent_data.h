#pragma once

#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

// Returns whether this server needs no data: its clients have their own, and it evaluates nothing.
bool needs_no_data(const Options& options);

// Returns an empty data set whose shape comes from data.classes, and data.columns or data.features. Throws
// ConfigError if one of them is missing.
std::unique_ptr<FederatedData> make_absent_data(const Options& options);

}  // namespace gossamer
