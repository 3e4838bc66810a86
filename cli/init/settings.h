#pragma once

#include <cstdint>
#include <filesystem>

#include "cli/init/draft.h"
#include "client/datasets/dataset.h"

// The steps of gossamer init, in the files *_settings.cpp.
namespace gossamer::init {

// Sets data.dataset and data.path for the data at `place`. Throws FileError and ConfigError.
void choose_kind(Draft& draft, const std::filesystem::path& place);

// Then sets the keys that read it. Throws FileError and ConfigError.
void choose_data(Draft& draft);

// The part of that for tables.
void choose_for_tables(Draft& draft, const std::filesystem::path& place);

// The keys with which one file serves a simulation and a fleet whose server has no data. Data without
// sites is divided among simulated ones, or is the data of one site.
void choose_for_sites(Draft& draft, bool has_sites, bool is_large = false);
void choose_shared_scale(Draft& draft);

// Sets the model, the metric and the training for this data, and the keys by which a server without data
// knows its shape. `loaded` is the draft's configuration after make_dataset().
void choose_training(Draft& draft, const Options& loaded, const FederatedData& data);

// In place of choose_data() and choose_training(): DP-SGD on a table, from the user's keys alone. `rows`: per
// site, 0 if not given. Throws one ConfigError with all that is missing.
void choose_private(Draft& draft, double epsilon, std::int64_t rows);
// `resolved` is the draft's configuration after resolve(), which finds the noise.
void choose_private_rate(Draft& draft, const Options& resolved);
void note_guarantee(Draft& draft, const Options& resolved);

}  // namespace gossamer::init
