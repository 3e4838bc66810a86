#pragma once

#include "client/datasets/dataset.h"
#include "core/options.h"

// gossamer init looks at the model before it writes a file. Both functions throw ConfigError and FileError,
// as a run would.
namespace gossamer::init {

// What the weights of a user's module tell about its recipe.
struct ModuleTraits {
  bool is_trained = false;                 // frozen weights do not count
  bool is_convolutional = false;           // mostly, with kernels of two or three axes
  bool is_tiny = false;                    // frozen weights count
  bool predicts = true, is_scored = true;  // as in ModelTraits
};
ModuleTraits traits_of_module(Options options, const ExampleShape& shape);

// Makes the model as a run with these resolved options does, and takes the gradient of a few examples. These
// are made up if `data` has none. Sets the default of run.metric.
void try_model(Options& options, const FederatedData& data, bool has_examples);

}  // namespace gossamer::init
