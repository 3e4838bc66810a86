#pragma once

#include "core/options.h"
#include "datasets/dataset.h"

// Tries the model before gossamer init writes a file. Both functions throw ConfigError and FileError, as a
// run would.
namespace gossamer::init {

// The properties of a user's module from which gossamer init chooses hyperparameters.
struct ModuleTraits {
  bool is_trained = false;                 // its weights look pretrained; frozen ones do not count
  bool is_convolutional = false;           // it has mostly convolutions, with kernels of two or three axes
  bool is_tiny = false;                    // it has very few weights, frozen ones included
  bool predicts = true, is_scored = true;  // as in ModelTraits
};
ModuleTraits traits_of_module(Options options, const ExampleShape& shape);

// Makes the model as a run with these resolved options does, and takes the gradient of a few examples. These
// are made up if `data` has none. Sets the default of run.metric.
void try_model_gradient(Options& options, const FederatedData& data, bool has_examples);

}  // namespace gossamer::init
