#pragma once

#include <filesystem>

#include "cli/init/draft.h"

namespace gossamer::init {

// Finds the kind of the data at `place`, and sets the keys that read it. Throws FileError and ConfigError.
void choose_data(Draft& draft, const std::filesystem::path& place);

// The part of that for tables (table_settings.cpp).
void choose_for_tables(Draft& draft, const std::filesystem::path& place);

// The keys with which one file serves a simulation and a fleet whose server has no data. Data without
// sites is divided among simulated ones, or is the data of one site.
void choose_for_sites(Draft& draft, bool has_sites);
void choose_shared_scale(Draft& draft);

}  // namespace gossamer::init
