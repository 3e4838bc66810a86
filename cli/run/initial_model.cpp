#include "cli/run/initial_model.h"

#include <algorithm>

#include "cli/run/initial_scale.h"
#include "cli/run/model_files.h"
#include "compression/pruning/prunable.h"
#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/preparation/shared_scale.h"
#include "models/files/described_model.h"
#include "models/files/weight_names.h"

namespace gossamer {
namespace {

void adopt(Options& options, const std::string& key, const std::string& value) {
  options.set(key, value, {Origin::stored, "as in model.initial"});
}

bool gives_any_of(const Options& options, std::initializer_list<const char*> keys) {
  return std::ranges::any_of(keys, [&](const char* key) { return options.given(key); });
}

bool names_data(const Options& options) {
  return gives_any_of(options,
                      {"data.dataset", "data.path", "data.test_path", "data.columns", "data.features"});
}

void set_unless_given(Options& options, const std::string& key, const std::string& value) {
  if (!options.given(key)) adopt(options, key, value);
}

void adopt_described_settings(const ModelDescription& description, std::string_view section,
                              Options& options) {
  for (const auto& [key, value] : description.keys) {
    check_key_of_model_file(options.schema(), key);
    if (Options::is_app_key(key) && !options.app().contains(key)) adopt(options, key, value);
    if (key.starts_with(section)) set_unless_given(options, key, value);
  }
}

// Adopts the file's feature scale unless one is given, since its weights fit only examples scaled so.
void adopt_described_scale(const ModelDescription& description, Options& options) {
  if (gives_any_of(options, {"data.standardize", "data.standardize_target", "data.mean", "data.deviation"}))
    return;
  if (description.lacks_scale)
    throw ConfigError("its run scaled the features, but it has no scale; give that run's data.standardize");
  const DataDescription& data = description.data;
  if (!is_scaled_by_channel(data)) {
    const bool scales_target = !data.preparation.target.is_identity();
    if (scales_target) adopt(options, "data.standardize_target", "true");
    adopt(options, "data.standardize", "shared");
    set_unless_given(options, "data.shared_scale", scale_text(as_shared_scale(data, scales_target)));
  } else if (!data.preparation.scales.empty()) {
    set_mean_and_deviation(data, options);
  }
}

// Adopts the file's description of the data, for a server whose sites have files of their own.
void adopt_described_data(const DataDescription& data, Options& options) {
  set_unless_given(options, "data.own", "true");
  set_unless_given(options, "server.evaluate", "never");
  const bool is_table = options.text("data.dataset") == "csv";
  if (is_table && !data.shape.names.empty()) {
    adopt(options, "data.columns", joined(data.shape.names, ","));
  } else {
    adopt(options, "data.features", features_setting(data.shape));
  }
  if (data.shape.has_label_array())
    set_unless_given(options, "data.target_shape", listed_extents(data.shape.label_extents));
  if (is_table) set_unless_given(options, "data.label", data.label);
  if (is_table && !data.merges.empty()) {
    set_unless_given(options, "data.merge_classes", data.merges);
  } else if (!data.shape.has_numbers()) {
    const std::vector<std::string>& names = data.shape.class_names;
    set_unless_given(options, "data.classes",
                     names.empty() ? std::to_string(data.shape.classes) : joined(names, ","));
  }
  if (options.given("data.missing") || data.missing == MissingRule::refuse) return;
  adopt(options, "data.missing", data.missing == MissingRule::mean ? "mean" : "drop");
  if (!data.preparation.fill.empty())
    set_unless_given(options, "data.fill", fill_text(data.preparation.fill));
}

// Checks that the file has the frozen values of model.file, from which every process takes them.
void check_frozen_values(const std::string& file, const Model& model) {
  const ParameterLayout& layout = *model.layout();
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role == TensorRole::frozen &&
        !std::ranges::equal(
            std::as_bytes(model.values().subspan(tensor.offset, tensor.size)),
            std::as_bytes(layout.frozen().subspan(tensor.offset - layout.parameter_count(), tensor.size))))
      throw FileError(file + ": " + differs_from_module_clause(tensor.name));
  }
}

std::optional<ModelDescription> initial_model_description(const Options& options) {
  const std::string& file = options.text("model.initial");
  return file.empty() ? std::nullopt : inspect_model_file(file).description;
}

}  // namespace

bool serves_bare_tensors(const Options& options) {
  if (options.given("server.tensors_only")) return options.flag("server.tensors_only");
  if (!options.text("model.initial").ends_with(".safetensors") || names_data(options) ||
      has_users_module(options) || gives_any_of(options, {"model.name", "model.file"}))
    return false;
  const std::optional<ModelDescription> description = initial_model_description(options);
  return !description || description->is_torchscript;
}

void take_keys_of_initial_model(Options& options, DataUser user) {
  if (options.flag("server.tensors_only") && user == DataUser::all_clients)
    throw ConfigError("server.tensors_only = true: only gossamer server does without a module; leave it out");
  const bool lacks_data = user == DataUser::server && !names_data(options);
  if (options.given("model.name") && !lacks_data) return;
  const std::optional<ModelDescription> description = initial_model_description(options);
  if (!description) return;
  try {
    if (!options.given("model.name") && description->is_torchscript != options.text("model.file").empty())
      adopt_described_settings(*description, "model.", options);
    if (!lacks_data) return;
    adopt_described_settings(*description, "data.", options);
    adopt_described_scale(*description, options);
    // Only a user's own files need this description. A published data set is known by its name.
    if (const std::string& kind = options.text("data.dataset");
        kind == "csv" || kind == "npy" || kind == "pictures")
      adopt_described_data(description->data, options);
  } catch (const ConfigError& error) {
    throw ConfigError("model.initial = " + options.text("model.initial") + ": " + error.what());
  }
}

bool keep_pruning(Options& options, const std::function<void(Options&)>& resolve) {
  const std::optional<ModelDescription> description = initial_model_description(options);
  if (!description || !description->is_pruned ||
      gives_any_of(options,
                   {"pruning.method", "pruning.sparsity", "pruning.start_round", "pruning.end_round"}))
    return false;
  Options dense = options;
  resolve(dense);  // first, for the errors that pruning has not caused
  adopt(options, "pruning.method", "magnitude");
  adopt(options, "pruning.magnitude.scope", "model");
  adopt(options, "pruning.end_round", "0");
  try {
    Options sparse = options;
    resolve(sparse);
  } catch (const ConfigError& error) {
    const std::string_view refusal = error.what();
    throw ConfigError("model.initial = " + options.text("model.initial") + ": is pruned, and with " +
                      std::string(refusal.substr(0, refusal.find(": "))) +
                      " its zeros cannot be kept; pruning.method = none trains them again");
  }
  return true;
}

void fit_sparsity(Options& options, const Model& model) {
  double zeros = 0, all = 0;
  for (const TensorSpec& weight : prunable_weights(options, *model.layout())) {
    zeros +=
        static_cast<double>(std::ranges::count(model.values().subspan(weight.offset, weight.size), 0.0F));
    all += static_cast<double>(weight.size);
  }
  // A run that has ended early may have pruned nothing, and a quarter of a weight rounds to that.
  const char* const key = "pruning.sparsity";
  adopt(options, key, shortest(std::clamp(zeros / all, 0.25 / all, options.schema().find(key)->maximum)));
}

std::vector<std::string> load_initial_model(const Options& options, Model& model) {
  const std::string& file = options.text("model.initial");
  std::vector<std::string> kept = load_weights(model, file, NewHead::allowed);
  check_frozen_values(file, model);
  return kept;
}

std::optional<FeatureKind> kind_of_initial_model(const Options& options) {
  const std::optional<ModelDescription> description = initial_model_description(options);
  return description ? std::optional(description->data.shape.kind) : std::nullopt;
}

}  // namespace gossamer
