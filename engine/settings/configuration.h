#pragma once

#include <memory>
#include <vector>

#include "core/layout.h"
#include "core/options.h"
#include "core/registry.h"
#include "engine/rules/combinations.h"

namespace gossamer {

// Returns all methods, grouped by kind in the order of `gossamer list`.
std::vector<MethodGroup> all_methods();

// Returns the schema of all settings. The CLI and the libraries share it.
std::shared_ptr<const OptionSchema> full_schema();

// Applies the algorithm's presets and validates the combination of settings. Throws ConfigError with one line
// that gives the reason and a remedy. Call it once, after all settings are given and the data is loaded,
// which settles data.clients. `examples_a_client` is the mean per client, or 0 without data, and must be
// equal in all processes of a run. A caller with a model.file sets model.file_checksum afterwards.
void resolve(Options& options, RunsIn place = RunsIn::anywhere, double examples_a_client = 0);

// Resolves the settings of data-parallel peers, except their addresses. Call it instead of resolve().
void resolve_data_parallel(Options& options);

// Returns whether resolve() would accept run.resume for a run with these resolved options.
bool can_resume(const Options& options);

// Throws ConfigError if this model has nothing to prune.
void check_prunable(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
