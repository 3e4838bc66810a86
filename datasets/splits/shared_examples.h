#pragma once

#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

void add_shared_data_options(OptionSchema& schema);

// Returns data in which each client also has data.shared_fraction of the other clients' training examples,
// drawn by run.seed; `data` itself if the fraction is 0. Throws ConfigError for text.
std::unique_ptr<FederatedData> with_shared_examples(const Options& options,
                                                    std::unique_ptr<FederatedData> data);

}  // namespace gossamer
