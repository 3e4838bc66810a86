#pragma once

#include "models/networks/example_checks.h"
#include "models/networks/network_builder.h"

namespace gossamer {

// The built-in models, one file each; the table is in networks.cpp. `shape` is that of built_in_outputs().
// Each throws ConfigError for examples that the model cannot read.
Network describe_logistic(const Options& options, const ExampleShape& shape);
Network describe_mlp(const Options& options, const ExampleShape& shape);
Network describe_cnn(const Options& options, const ExampleShape& shape);
Network describe_lenet(const Options& options, const ExampleShape& shape);
Network describe_dp_cnn(const Options& options, const ExampleShape& shape);
Network describe_easgd_cnn(const Options& options, const ExampleShape& shape);
Network describe_char_lstm(const Options& options, const ExampleShape& shape);
Network describe_resnet18(const Options& options, const ExampleShape& shape);
Network describe_named(const std::string& name, const Options& options, const ExampleShape& outputs);
bool is_network(const std::string& name);

// Throws ConfigError if model.loss needs a single logit and the data does not have exactly two classes.
void check_one_logit(const Options& options, const ExampleShape& shape);
// Returns `shape` with `classes` set to the number of a built-in model's outputs. Throws ConfigError.
ExampleShape built_in_outputs(const Options& options, const ExampleShape& shape);

// Returns image_extents() as {channels, height, width}.
std::vector<std::int64_t> image_shape(const std::string& model, const ExampleShape& shape,
                                      std::int64_t smallest);

}  // namespace gossamer
