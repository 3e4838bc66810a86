#pragma once

#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

void add_tested_classes_option(OptionSchema& schema);

// data.client_test = classes: what a client evaluates on are its test examples of the classes that it trains
// on. The data itself otherwise.
std::unique_ptr<FederatedData> with_tested_classes(const Options& options,
                                                   std::unique_ptr<FederatedData> data);

}  // namespace gossamer
