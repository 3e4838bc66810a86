#pragma once

#include <memory>
#include <vector>

#include "core/layout.h"
#include "core/options.h"
#include "core/registry.h"
#include "engine/rules/combinations.h"

namespace gossamer {

// Every registry of the program, in the order of `gossamer list`.
std::vector<MethodGroup> all_methods();

// Every key that exists: the program and the libraries have this one schema.
std::shared_ptr<const OptionSchema> full_schema();

// Applies what the chosen algorithm implies and refuses what cannot work together, with one line that says
// why and what to use instead. Call once, after all keys have been set and the data has been loaded (which
// settles data.clients). `examples_a_client`: on average, 0 where there is no data; the same in all processes
// of a run. A caller that has a model.file sets model.file_checksum afterwards. Throws ConfigError.
void resolve(Options& options, RunsIn place = RunsIn::anywhere, double examples_a_client = 0);

// Returns whether resolve() would take run.resume for a run with these resolved options.
bool can_resume(const Options& options);

// The defaults of a run of pipelines. They include data.clients, so this comes before the data is read, too.
void set_pipeline_defaults(Options& options);

// Throws ConfigError if this model has nothing to prune.
void check_prunable(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
