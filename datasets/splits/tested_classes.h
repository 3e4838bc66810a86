#pragma once

#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

void add_tested_classes_option(OptionSchema& schema);

// With data.client_test = classes, returns data in which each client is tested only on the classes that it
// trains on. Otherwise returns `data` unchanged.
std::unique_ptr<FederatedData> with_tested_classes(const Options& options,
                                                   std::unique_ptr<FederatedData> data);

}  // namespace gossamer
