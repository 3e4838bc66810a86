#include "cli/prediction/test_sets.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/run_folder.h"
#include "core/settings/config_file.h"
#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/npy_folder.h"
#include "datasets/checks/data_changes.h"
#include "datasets/example_sets.h"
#include "datasets/files/data_kind.h"
#include "datasets/leaf/last_labels.h"
#include "datasets/pictures/pictures.h"
#include "datasets/preparation/new_examples.h"
#include "datasets/splits/content_split.h"
#include "engine/defaults/data.h"

namespace gossamer {
namespace {

constexpr std::int64_t kMostListedSites = 10'000;

// Warns if the test split differs from the run's, which is recorded only in the config.ini beside the model.
void warn_of_another_split(Options given, const SavedModel& saved, const FederatedData& data) {
  const std::string config = RunFolder(std::filesystem::path(saved.file).parent_path()).config().string();
  std::vector<IniEntry> entries;
  try {
    entries = read_config(config).entries;
  } catch (const Error&) {
    return;
  }
  const auto checksum = std::ranges::find(entries, "data.checksum", &IniEntry::key);
  if (checksum != entries.end() && given.text("data.checksum").empty() && !splits_by_site(given)) {
    given.set(checksum->key, checksum->value);
    warn_of_changed_data(given, data);
  }
  const auto other = std::ranges::find_if(entries, [&](const IniEntry& entry) {
    return (entry.key == "run.seed" || entry.key == "data.test_fraction") &&
           entry.value != given.raw(entry.key);
  });
  if (other != entries.end())
    log_warning(other->key + " = " + given.raw(other->key) + ": the model's run has " + other->value +
                ", so it may be tested on its training examples; use " + config);
}

std::string saved_dataset_name(const SavedModel& saved) {
  const auto found = saved.description.keys.find("data.dataset");
  return found == saved.description.keys.end() ? "" : found->second;
}

// Returns the test files: those of --input, or else a data path that comes without other data.* settings.
std::vector<std::string> test_input_files(const CommandLine& line, const SavedModel& saved) {
  if (const auto inputs = line.all_extra.find("input"); inputs != line.all_extra.end()) return inputs->second;
  if (!saved.is_described || (saved_dataset_name(saved) != "csv" && saved_dataset_name(saved) != "pictures"))
    return {};
  std::vector<std::string> paths;
  for (const OptionSpec& spec : line.options.schema().specs()) {
    if (!spec.key.starts_with("data.") || !line.options.given(spec.key)) continue;
    if (spec.key != "data.path" && spec.key != "data.test_path") return {};
    paths = {line.options.text(spec.key)};
  }
  return paths;
}

// Returns the examples of `owner` (-1: of all) that are complete after applying the model's fill values.
TestSet prepare_test_set(const SavedModel& saved, std::string name, const LabelledExamples& raw,
                         std::int32_t owner = -1) {
  const Preparation& preparation = saved.description.data.preparation;
  const ExampleShape& shape = raw.set->shape();
  if (shape.kind == FeatureKind::tokens) return {std::move(name), raw.set, {}};
  const std::vector<std::uint32_t> incomplete =
      preparation.fill.empty() ? count_missing(*raw.set).examples : std::vector<std::uint32_t>();
  std::vector<std::uint32_t> chosen;
  std::size_t left_out = 0;
  for (std::uint32_t i = 0; i < raw.set->size(); ++i) {
    if (owner >= 0 && raw.owners[i] != owner) continue;
    if (std::ranges::binary_search(incomplete, i)) {
      ++left_out;
    } else {
      chosen.push_back(i);
    }
  }
  if (left_out > 0)
    log_warning(name + ": " + std::to_string(left_out) +
                " examples with missing values are left out, since " + saved.file + " has no fill values");
  return {std::move(name), prepared(pick(raw.set, std::move(chosen)), preparation), preparation.target};
}

// Returns the configuration changed to read its files' raw values, in the model's columns and classes.
Options options_for_raw_values(Options options, const SavedModel& saved) {
  const DataDescription& data = saved.description.data;
  const std::string kind = saved_dataset_name(saved);
  if (!options.given("data.dataset") ||
      (options.text("data.dataset") == kind && (kind == "npy" || kind == "tokens"))) {
    for (const auto& [key, value] : saved.description.keys) {
      if (key.starts_with("data.") && !options.given(key)) options.set(key, value);
      if (Options::is_app_key(key) && !options.app().contains(key)) options.set(key, value);
    }
  }
  options.set("data.offsets", data.offsets);
  const std::string name = options.text("data.dataset");
  if (name == "pictures" && data.shape.crop > 0 && !options.given("data.pictures.crop"))
    options.set("data.pictures.crop", shortest(data.shape.crop));
  if ((name == "tokens" || name == "shakespeare") && options.text("data.classes").empty())
    options.set("data.classes", std::to_string(data.shape.classes));
  const bool has_own_files = name == "csv" || name == "npy" || name == "pictures" || name == "leaf";
  if (has_own_files && options.text("data.path").empty() && options.text("data.test_path").empty() &&
      !std::filesystem::exists(data_path(options, name)))
    throw ConfigError(
        "--input is missing: give examples with their classes, or a configuration with data.path");
  for (const char* key : {"data.standardize", "data.standardize_target", "data.shared_scale", "data.mean",
                          "data.deviation", "data.client_test"})
    options.set(key, options.schema().find(key)->default_value);
  if (missing_rule(options) == MissingRule::mean && !data.preparation.fill.empty())
    options.set("data.fill", fill_text(data.preparation.fill));
  if (name == "csv" && options.text("data.columns").empty() && data.form.has_header)
    options.set("data.columns", joined(data.shape.names, ","));
  if (has_own_files && options.text("data.classes").empty() && options.text("data.merge_classes").empty() &&
      !data.shape.has_numbers() && data.shape.kind != FeatureKind::tokens)
    options.set("data.classes", data.shape.class_names.empty() ? std::to_string(data.shape.classes)
                                                               : joined(data.shape.class_names, ","));
  return options;
}

void check_shape_fits_model(const SavedModel& saved, const ExampleShape& found) {
  const ExampleShape& shape = saved.description.data.shape;
  const auto differ = [](const std::vector<std::string>& one, const std::vector<std::string>& other) {
    return !one.empty() && !other.empty() && one != other;
  };
  const std::string start = saved.file + ": the configuration's data has other ";
  if (differ(found.names, shape.names))
    throw ConfigError(start + "columns; the model has data.columns = " + joined(shape.names, ","));
  if (differ(found.class_names, shape.class_names))
    throw ConfigError(start + "classes; the model has data.classes = " + joined(shape.class_names, ","));
  if (found.label_extents != shape.label_extents || found.is_multi_label != shape.is_multi_label)
    throw ConfigError(start + "targets than the model; give the data.target and the arrays of its run");
  if (shape.arrays.size() > 1 && !have_same_features(found, shape))
    throw ConfigError(start + "inputs: " + features_setting(found) + " values, and the model " +
                      features_setting(shape));
  if (found.features != shape.features || found.labels != shape.labels || found.classes > shape.classes ||
      found.has_numbers() != shape.has_numbers() ||
      (found.kind == FeatureKind::tokens) != (shape.kind == FeatureKind::tokens))
    throw ConfigError(start + "features or classes: " + std::to_string(found.feature_count()) + " and " +
                      std::to_string(found.classes) + ", and the model " +
                      std::to_string(shape.feature_count()) + " and " + std::to_string(shape.classes));
}

void add_test_sets_from_input(const CommandLine& line, const SavedModel& saved, const std::string& input,
                              std::vector<TestSet>& sets) {
  const DataDescription& data = saved.description.data;
  const bool are_arrays = saved_dataset_name(saved) == "npy" && dataset_at(input) == "npy";
  if (!are_arrays && (data.shape.has_label_array() || data.shape.arrays.size() > 1))
    throw ConfigError("--input = " + input +
                      ": the model's examples are arrays; give a folder or an archive of them");
  if (saved_dataset_name(saved) == "tokens")
    throw ConfigError("--input = " + input +
                      ": give a file of tokens as data.test_path, with the run's configuration");
  check_form_of_input(saved, input);
  LabelledExamples raw;
  if (are_arrays) {
    Options given = line.options;
    given.set("data.path", input);
    raw = read_test_arrays(options_for_raw_values(std::move(given), saved), input);
    check_shape_fits_model(saved, raw.set->shape());
  } else if (saved_dataset_name(saved) == "pictures") {
    ExampleShape shape = data.shape;
    shape.kind = FeatureKind::pixels;
    raw = read_labelled_pictures(shape, input, line.options);
  } else if (data.shape.features.size() == 1 && data.shape.kind == FeatureKind::reals &&
             !input.ends_with(".npy") && !input.ends_with(".npz")) {
    raw = read_test_rows(data, input);
  } else {
    throw ConfigError(
        "--input = " + input + ": expected a table, or images for a model of data.dataset = " +
        "pictures; give other data as data.path, with data.dataset = " + saved_dataset_name(saved));
  }
  if (!line.extra.contains("by_site") || raw.owners.empty()) {
    sets.push_back(prepare_test_set(saved, input, raw));
    return;
  }
  for (std::size_t owner = 0; owner < raw.owner_names.size(); ++owner)
    sets.push_back(prepare_test_set(saved, raw.owner_names[owner], raw, static_cast<std::int32_t>(owner)));
}

// Returns the sites to test one by one. A single entry without a client means all test examples.
std::vector<std::optional<ClientId>> tested_sites(const CommandLine& line, const FederatedData& data) {
  if (!line.extra.contains("by_site") || data_user_of(line.options) == DataUser::client)
    return {std::nullopt};
  if (data.clients() > kMostListedSites)
    throw ConfigError("--by_site: data.clients = " + std::to_string(data.clients()) + "; expected at most " +
                      std::to_string(kMostListedSites));
  std::vector<std::optional<ClientId>> sites;
  sites.reserve(static_cast<std::size_t>(data.clients()));
  for (ClientId client = 0; client < data.clients(); ++client) sites.emplace_back(client);
  return sites;
}

}  // namespace

TestSets test_sets_for(const CommandLine& line, const SavedModel& saved) {
  TestSets tests;
  for (const std::string& input : test_input_files(line, saved))
    add_test_sets_from_input(line, saved, input, tests.sets);
  if (!tests.sets.empty()) return tests;

  if (!saved.federation) {
    Options options = options_for_raw_values(line.options, saved);
    // Silence the reader, which would advise scaling features that the model already scales.
    const Preparation& steps = saved.description.data.preparation;
    const bool timestamps = options.flag("run.timestamps");
    if (!steps.scales.empty() || !steps.target.is_identity()) set_up_logging(-2, timestamps);
    tests.data = make_dataset(options, data_user_of(options));
    if (const ExampleShape& shape = saved.description.data.shape;
        shape.kind == FeatureKind::tokens && shape.labels == 1 && options.text("data.dataset") == "leaf")
      tests.data = with_last_labels(std::move(tests.data));
    set_up_logging(line.verbosity, timestamps);
    check_shape_fits_model(saved, describe_data(options, *tests.data).shape);
  } else if (!saved.federation->has_data) {
    throw ConfigError("--input is missing: give examples with their classes, or a site's data.path");
  }
  const FederatedData& data = saved.federation ? *saved.federation->data : *tests.data;
  warn_of_changed_data(line.options, data);
  if (data.source().held_out) warn_of_another_split(line.options, saved, data);
  for (const std::optional<ClientId> site : tested_sites(line, data)) {
    std::string name = site ? data.name_of(*site) : "all";
    if (site && name.empty()) name = std::to_string(*site);
    LabelledExamples examples;
    examples.set = site ? data.test_of(*site) : data.test();
    tests.sets.push_back(saved.federation ? TestSet{name, examples.set, data.preparation(site).target}
                                          : prepare_test_set(saved, name, examples));
  }
  return tests;
}

std::vector<std::shared_ptr<const ExampleSet>> load_training_sets(const SavedModel& saved,
                                                                  const TestSets& tests,
                                                                  std::int64_t most_clients) {
  if (saved.federation ? !saved.federation->has_data : !tests.data) return {};
  const FederatedData& data = saved.federation ? *saved.federation->data : *tests.data;
  std::vector<std::shared_ptr<const ExampleSet>> sets;
  const std::int64_t count = std::min(data.clients(), most_clients);
  for (std::int64_t i = 0; i < count; ++i) {
    LabelledExamples examples;
    examples.set = data.client(static_cast<ClientId>(i * data.clients() / count));
    if (!saved.federation) examples.set = prepare_test_set(saved, "the training data", examples).examples;
    if (examples.set->size() > 0) sets.push_back(examples.set);
  }
  return sets;
}

std::shared_ptr<const ExampleSet> load_unlabelled_set(const SavedModel& saved, const std::string& file) {
  check_form_of_input(saved, file);
  LabelledExamples examples;
  examples.set = read_new_examples(saved.description.data, file).examples;
  return prepare_test_set(saved, file, examples).examples;
}

}  // namespace gossamer
