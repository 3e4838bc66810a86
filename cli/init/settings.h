#pragma once

#include <filesystem>

#include "cli/init/draft.h"
#include "client/datasets/dataset.h"

// The steps of gossamer init, in data_settings.cpp, table_settings.cpp and training_settings.cpp.
namespace gossamer::init {

// Finds the kind of the data at `place`, and sets the keys that read it. Throws FileError and ConfigError.
void choose_data(Draft& draft, const std::filesystem::path& place);

// The part of that for tables.
void choose_for_tables(Draft& draft, const std::filesystem::path& place);

// The keys with which one file serves a simulation and a fleet whose server has no data. Data without
// sites is divided among simulated ones, or is the data of one site.
void choose_for_sites(Draft& draft, bool has_sites);
void choose_shared_scale(Draft& draft);

// Sets the model, the metric and the training for this data, and the keys by which a server without data
// knows its shape. `loaded` is the draft's configuration after make_dataset().
void choose_training(Draft& draft, const Options& loaded, const FederatedData& data);

}  // namespace gossamer::init
