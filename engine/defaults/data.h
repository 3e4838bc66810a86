#pragma once

#include <memory>

#include "core/options.h"
#include "datasets/data_options.h"
#include "datasets/dataset.h"

// The rules that choose values by the data. They come before those of defaults.h, and have a library of their
// own, since libgossamer reads no data.
namespace gossamer {

// Makes the chosen data set divided among its clients. With data.own = true a client has all of it but what
// is held out, and so has the server, which trains on nothing. Also chooses what depends on the data, such as
// data.partition, data.clients and data.columns, so that the written configuration repeats the run. Throws
// like datasets().make().
// A new run also standardizes data that is far from 1, if it trains a new built-in model.
std::unique_ptr<FederatedData> make_dataset(Options& options, DataUser user = DataUser::all_clients,
                                            bool is_new_run = false);

// Sets data.offsets if a run that standardizes this data needs them, as make_dataset() does for a new run.
// Returns whether it has, and so the data must be read again.
bool choose_offsets(Options& options, const FederatedData& data);

// Sets data.dataset by data.path if only the latter is given. Throws ConfigError if the kind is not clear.
void choose_dataset(Options& options);

// The characters of a protected text must not decide the model's outputs. Call it before make_dataset().
void use_public_characters(Options& options);

// A model that reads such examples, if the user names none: lenet is for images.
void choose_default_model(Options& options, const ExampleShape& shape);
// The loss, for a model without an accuracy.
void choose_default_metric(Options& options, bool is_scored, bool has_loss);

// Writes into the configuration what was measured on the training examples, so that others are treated
// alike: data.fill. Only once the configuration is checked: private runs must not use it.
void keep_measured(Options& options, const ExampleShape& shape);

}  // namespace gossamer
