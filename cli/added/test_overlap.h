#pragma once

#include "client/datasets/dataset.h"

namespace gossamer {

// Returns whether clearly more test examples are among the training examples than chance explains. It reads
// the first hundreds of both sets; if it `is_thorough`, up to 20,000 training examples. Requires floats as
// features.
bool repeats_training(const ExampleSet& test, const ExampleSet& training, bool is_thorough);

}  // namespace gossamer
