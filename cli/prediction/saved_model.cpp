#include "cli/prediction/saved_model.h"

#include <ATen/Parallel.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <format>
#include <utility>

#include "cli/run/model_files.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"
#include "datasets/example_sets.h"
#include "datasets/splits/absent_data.h"
#include "models/files/described_model.h"

namespace gossamer {
namespace {

// Returns the file that has the code of a saved TorchScript module.
std::string module_code_file(const Options& given, const SavedModel& saved) {
  if (!saved.is_safetensors) return saved.file;
  const auto beside = std::filesystem::path(saved.file).replace_extension(".pt");
  if (std::error_code ignored; std::filesystem::exists(beside, ignored)) return beside.string();
  if (!given.text("model.file").empty()) return given.text("model.file");
  throw FileError(saved.file + ": has the weights of a TorchScript module, but not its code; give " +
                  beside.filename().string() + ", which has both, or model.file");
}

std::unique_ptr<Model> build_saved_model(const Options& given, const SavedModel& saved) {
  return make_described_model(given, saved.description, saved.file,
                              saved.description.is_torchscript ? module_code_file(given, saved) : "");
}

// Describes a state_dict by the .safetensors file beside it. Returns false unless that has the same weights.
bool describe_from_sibling_file(const Options& given, SavedModel& saved) {
  const std::filesystem::path beside = RunFolder::described(saved.file);
  if (std::error_code ignored; !std::filesystem::exists(beside, ignored)) return false;
  std::optional<ModelDescription> description = inspect_model_file(beside.string()).description;
  if (!description) return false;
  saved.description = std::move(*description);
  try {
    saved.model = build_saved_model(given, saved);
    if (weights_sha256(*saved.model->layout(), saved.model->values()) == saved.description.weights_sha256)
      return true;
  } catch (const FileError&) {
    // Fall back to the configuration's model, which fits or gives a clearer error.
  }
  log_warning(beside.string() + " has other weights than " + saved.file +
              ", so columns and scale come from the configuration and its training data");
  return false;
}

bool lacks_own_data_path(const Options& options) {
  return options.flag("data.own") && options.text("data.path").empty() &&
         options.text("data.test_path").empty();
}

std::unique_ptr<Federation> load_federation(const CommandLine& line) {
  CommandLine own = line;
  own.options.set("model.initial", "");
  return std::make_unique<Federation>(own, lacks_own_data_path(own.options) && needs_no_data(own.options)
                                               ? DataUser::server
                                               : data_user_of(own.options));
}

[[noreturn]] void throw_missing_feature_scale(const SavedModel& saved) {
  throw ConfigError(saved.file + " has no scale of the features, " +
                    (saved.description.privacy
                         ? "which a private run leaves out; give a site's configuration with data.path"
                         : "since each site has its own; give a site's model file, or its configuration with "
                           "data.path"));
}

void announce_remeasured_scale(const Options& given, const SavedModel& saved) {
  const Options& found = saved.federation->options;
  if (!measures_own_scale(found)) return;
  const std::string measured =
      "the normalization statistics are measured again on data.path = " + found.text("data.path");
  const std::string &before = given.text("data.checksum"), &now = found.text("data.checksum");
  if (!before.empty() && !now.empty() && before != now) {
    log_warning(measured +
                ", which has changed since the run; its model.safetensors has the run's own scale");
  } else {
    log_info(measured + ", which has to be as in the run");
  }
}

void announce_guarantee(const std::string& file, const PrivacyGuarantee& guarantee) {
  const double epsilon = std::ceil(100 * guarantee.epsilon.value_or(INFINITY)) / 100;
  std::vector<std::string> uncovered = guarantee.not_covered;
  // These two concern other files of the run.
  std::erase_if(uncovered, [](const std::string& name) { return name == "records" || name == "states"; });
  log_info(std::format("{} states epsilon {} at delta {} for each {}{}{}", file, epsilon, guarantee.delta,
                       guarantee.unit, uncovered.empty() ? "" : "; not covered: ", joined(uncovered)));
}

void describe_by_configuration(const CommandLine& line, SavedModel& saved) {
  saved.federation = load_federation(line);
  saved.description = describe_model(*saved.federation);
  if (saved.description.lacks_scale) throw_missing_feature_scale(saved);
  announce_remeasured_scale(line.options, saved);
  saved.model = std::move(saved.federation->model);
  try {
    load_weights(*saved.model, saved.file);
  } catch (const FileError&) {
    if (!saved.is_safetensors || line.options.given("model.name") || has_users_module(line.options)) throw;
    throw FileError(saved.file +
                    ": has weights, but no architecture, like the file of a Python run; load it in Python, "
                    "or give model.file and a configuration of the data");
  }
  for (const TensorSpec& tensor : saved.model->layout()->tensors()) {
    if (tensor.personal) saved.description.personal.push_back(tensor.name);
  }
}

// Adds the saved run's settings to `line` for a model with several inputs or array targets, which need them.
CommandLine with_saved_array_settings(CommandLine line, const SavedModel& saved) {
  const ExampleShape& shape = saved.description.data.shape;
  if (!shape.has_label_array() && shape.arrays.size() < 2) return line;
  for (const auto& [key, value] : saved.description.keys) {
    if (Options::is_app_key(key) || !line.options.given(key)) line.options.set(key, value);
  }
  if (saved.description.is_torchscript) line.options.set("model.file", module_code_file(line.options, saved));
  return line;
}

// Completes the saved preprocessing from the command line, whose settings for missing values win.
void complete_description(const CommandLine& line, SavedModel& saved) {
  const Options& given = line.options;
  ModelDescription& description = saved.description;
  DataDescription& data = description.data;
  if (given.changed("data.missing")) data.missing = missing_rule(given);
  if (!given.text("data.fill").empty() && data.preparation.fill.empty()) {
    data.missing = MissingRule::mean;
    data.preparation.fill = fill_of(given, saved.file, RealExamples(data.shape, {}, {}));
  }
  if (data.missing != MissingRule::mean) data.preparation.fill.clear();
  description.lacks_fill = data.missing == MissingRule::mean && data.preparation.fill.empty();
  if (!description.lacks_scale && !description.lacks_fill) return;
  if (given.text("data.path").empty()) {
    if (description.lacks_scale) throw_missing_feature_scale(saved);
    return;
  }
  saved.federation = load_federation(with_saved_array_settings(line, saved));
  const DataDescription found = describe_model(*saved.federation).data;
  if (found.shape.features != data.shape.features ||
      (found.shape.names != data.shape.names && !data.shape.names.empty()))
    throw ConfigError(
        "data.path = " + given.text("data.path") + ": has other features than " + saved.file +
        (data.shape.names.empty() ? "" : "; give data.columns = " + joined(data.shape.names, ",")));
  if (description.lacks_scale) {
    if (found.preparation.scales.empty() && found.preparation.target.is_identity())
      throw_missing_feature_scale(saved);
    data.preparation.scales = found.preparation.scales;
    data.preparation.target = found.preparation.target;
    description.lacks_scale = false;
  }
  if (description.lacks_fill) data.preparation.fill = found.preparation.fill;
  description.lacks_fill = description.lacks_fill && data.preparation.fill.empty();
  if (data.form.fields == 0) data.form = found.form;
}

}  // namespace

DataUser data_user_of(const Options& options) {
  std::error_code ignored;
  const bool is_site = options.flag("data.own") && options.text("data.client_column").empty() &&
                       std::filesystem::is_regular_file(options.text("data.path"), ignored);
  return is_site ? DataUser::client : DataUser::all_clients;
}

SavedModel open_saved_model(const CommandLine& line, const std::string& file) {
  at::set_num_threads(1);
  ModelFileFacts facts = inspect_model_file(file);
  SavedModel saved;
  saved.file = file;
  saved.is_safetensors = facts.is_safetensors;
  if (facts.description) {
    saved.description = std::move(*facts.description);
    saved.model = build_saved_model(line.options, saved);
  }
  saved.is_described =
      saved.model || (!facts.is_safetensors && describe_from_sibling_file(line.options, saved));
  if (saved.is_described) {
    if (const std::string warning = saved.model->warning(); !warning.empty()) log_warning(warning);
    if (saved.description.privacy) announce_guarantee(file, *saved.description.privacy);
    complete_description(line, saved);
  } else {
    describe_by_configuration(line, saved);
  }
  return saved;
}

SavedModel describe_saved_model(const CommandLine& line, const std::string& file, bool for_examples) {
  at::set_num_threads(1);
  ModelFileFacts facts = inspect_model_file(file);
  if (!facts.description)
    throw FileError(file + ": has no description of its model; give the model.safetensors of a run");
  SavedModel saved{file, std::move(*facts.description), nullptr, true, facts.is_safetensors};
  if (for_examples) complete_description(line, saved);
  return saved;
}

Options options_of_saved_model(const Options& given, const SavedModel& saved) {
  return options_of_described_model(given, saved.description, saved.file,
                                    saved.description.is_torchscript ? module_code_file(given, saved) : "");
}

void check_form_of_input(const SavedModel& saved, const std::string& input) {
  const auto dataset = saved.description.keys.find("data.dataset");
  if (dataset != saved.description.keys.end() && find_added(dataset->first, dataset->second) != nullptr &&
      !input.ends_with(saved.description.data.shape.arrays.size() > 1 ? ".npz" : ".npy"))
    throw ConfigError("--input = " + input +
                      ": would miss the transforms of data.dataset = " + dataset->second +
                      "; evaluate takes it as data.path, and predict a .npy file of what get() returns, or a "
                      ".npz file with x1, x2, ...");
}

std::string lack_of_personal_layers(const SavedModel& saved) {
  return saved.file + ": the layers of model.personal (" + saved.description.personal.front() +
         (saved.description.personal.size() > 1 ? ", ..." : "") +
         ") are untrained in this file; give the model of a client, such as client-0.safetensors";
}

}  // namespace gossamer
