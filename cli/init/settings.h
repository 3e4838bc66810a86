#pragma once

#include <cstdint>
#include <filesystem>

#include "cli/init/draft.h"
#include "datasets/dataset.h"

// The steps of gossamer init, in the files *_settings.cpp.
namespace gossamer::init {

// Sets data.dataset and data.path for the data at `place`. Throws FileError and ConfigError.
void choose_dataset_kind(Draft& draft, const std::filesystem::path& place);

// Sets the settings that read the data. Call it after choose_dataset_kind(). Throws FileError and
// ConfigError.
void choose_data_settings(Draft& draft);

// Does the part of choose_data_settings() for tables.
void choose_table_settings(Draft& draft, const std::filesystem::path& place);

// Sets the settings with which one file serves both a simulation and real sites whose server has no data.
// Data without sites is divided among simulated ones, or is the data of one site.
void choose_site_settings(Draft& draft, bool has_sites, bool is_large = false);
void choose_shared_scale(Draft& draft);

// Sets the model, the metric and the training for this data, and the settings that tell a server without data
// its shape. `loaded` is the draft's configuration after make_dataset().
void choose_training_settings(Draft& draft, const Options& loaded, const FederatedData& data);

// Sets up DP-SGD on a table from the user's settings alone, in place of choose_data_settings() and
// choose_training_settings(). `rows` is per site, and 0 if not given. Throws one ConfigError that lists all
// missing settings.
void choose_dp_sgd_settings(Draft& draft, double epsilon, std::int64_t rows);
// Fits client.lr to the noise. `resolved` is the draft's configuration after resolve(), which sets the noise.
void choose_dp_learning_rate(Draft& draft, const Options& resolved);
void note_privacy_guarantee(Draft& draft, const Options& resolved);

}  // namespace gossamer::init
