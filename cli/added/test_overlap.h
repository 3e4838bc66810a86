#pragma once

#include "datasets/dataset.h"

namespace gossamer {

// Returns whether clearly more test examples are among the training examples than chance explains. Reads the
// first hundreds of both sets, or with `is_thorough` up to 20,000 training examples. Requires float features.
bool overlaps_training_set(const ExampleSet& test, const ExampleSet& training, bool is_thorough);

}  // namespace gossamer
