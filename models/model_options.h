#pragma once

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// model.file and model.loss; model.name comes from the registry models().
void add_model_options(OptionSchema& schema);

// A model that reads such examples, if the user names none: lenet is for images.
void choose_default_model(Options& options, const ExampleShape& shape);

}  // namespace gossamer
