#pragma once

#include <functional>
#include <optional>

#include "core/options.h"
#include "datasets/data_options.h"
#include "models/model.h"

// model.initial: the file from which a run begins (docs/model_file.md).
namespace gossamer {

// Returns server.tensors_only, or if that is not given: whether model.initial is a safetensors file without a
// built-in architecture, and the configuration names neither a model nor data. Throws FileError.
bool serves_bare_tensors(const Options& options);

// Unless model.name is given, adopts the model's settings from the description in model.initial. A server
// that names no data also takes the kind of data, the columns, classes and scale. Given settings stay. Throws
// ConfigError and FileError.
void take_keys_of_initial_model(Options& options, DataUser user);

// Lets a run from a pruned model.initial keep its zeros, unless the user has given settings of pruning.
// Returns whether it does; then call fit_sparsity() with the loaded model. Throws ConfigError if `resolve`
// refuses.
bool keep_pruning(Options& options, const std::function<void(Options&)>& resolve);
void fit_sparsity(Options& options, const Model& model);

// Loads model.initial. Returns the tensors of a head that begins anew.
std::vector<std::string> load_initial_model(const Options& options, Model& model);
// Returns the kind of features that model.initial describes.
std::optional<FeatureKind> kind_of_initial_model(const Options& options);

}  // namespace gossamer
