#pragma once

#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

void add_shared_data_options(OptionSchema& schema);

// With data.shared_fraction above 0: data whose clients also have that part of each other's training
// examples, drawn by run.seed. Otherwise the data itself. Throws ConfigError for text.
std::unique_ptr<FederatedData> with_shared_examples(const Options& options,
                                                    std::unique_ptr<FederatedData> data);

}  // namespace gossamer
