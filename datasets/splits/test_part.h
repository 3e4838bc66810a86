#pragma once

#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

// Returns every `clients`-th test example, from index `client` on: that client's slice of a test set that all
// clients share.
std::shared_ptr<const ExampleSet> test_part(std::shared_ptr<const ExampleSet> test, ClientId client,
                                            std::int64_t clients);

}  // namespace gossamer
