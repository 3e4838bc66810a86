#pragma once

#include "models/models.h"

namespace gossamer {

// Throws ConfigError if the augmentation, the loss or the class weights do not fit such examples.
void check_training_data(const Options& options, const ExampleShape& shape);

// Returns `data`, with only the last label of each of LEAF's texts if the user's module predicts once.
std::unique_ptr<FederatedData> with_labels_of_module(Options options, std::unique_ptr<FederatedData> data);

// Returns make_model() plus the tensors that the algorithm sends with it (Algorithm::companions()). Server
// and clients must both use this function.
std::unique_ptr<Model> make_federated_model(const Options& options, const ExampleShape& shape);

}  // namespace gossamer
