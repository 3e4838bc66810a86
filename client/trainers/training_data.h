#pragma once

#include "client/datasets/dataset.h"
#include "core/options.h"

namespace gossamer {

// Throws ConfigError if the augmentation, the loss or the class weights do not fit such examples.
void check_training_data(const Options& options, const ExampleShape& shape);

}  // namespace gossamer
