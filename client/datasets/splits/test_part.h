#pragma once

#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

// Every `clients`-th of these examples, from number `client` on: what a client evaluates on if all have the
// same test examples.
std::shared_ptr<const ExampleSet> test_part(std::shared_ptr<const ExampleSet> test, ClientId client,
                                            std::int64_t clients);

}  // namespace gossamer
