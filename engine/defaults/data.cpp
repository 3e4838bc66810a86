#include "engine/defaults/data.h"

#include <algorithm>

#include "core/error.h"
#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/added_methods.h"
#include "core/settings/derived_values.h"
#include "core/settings/line_search.h"
#include "core/settings/not_covered.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/stored_values.h"
#include "core/system/input_memory.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/checks/data_changes.h"
#include "datasets/checks/data_limits.h"
#include "datasets/files/data_file.h"
#include "datasets/files/data_kind.h"
#include "datasets/partitions/partition.h"
#include "datasets/pictures/crops.h"
#include "datasets/preparation/data_description.h"
#include "datasets/preparation/merged_classes.h"
#include "datasets/preparation/normalised.h"
#include "datasets/preparation/offsets.h"
#include "datasets/preparation/preparation.h"
#include "datasets/preparation/shared_scale.h"
#include "datasets/shakespeare.h"
#include "datasets/splits/absent_data.h"
#include "datasets/splits/content_split.h"
#include "datasets/splits/one_client_data.h"
#include "datasets/splits/own_data.h"
#include "datasets/splits/shared_examples.h"
#include "datasets/splits/tested_classes.h"
#include "datasets/tables/csv_files.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

constexpr const char* kAsInData = "as in the data";

void set_implied_settings(Options& options) {
  for (const char* chooser : {"model.name", "data.dataset"}) {
    if (!is_added(options, chooser)) continue;
    for (const auto& [key, value] : find_added(chooser, options.text(chooser))->implied) {
      if (!options.given(key))
        options.fit(key, value, std::string("for ") + chooser + " = " + options.text(chooser));
    }
  }
}

void choose_loss(Options& options) {
  const std::string& target = options.text("data.target");
  if ((has_numbers(options) || target == "multi_label") && options.text("model.loss") != "module")
    options.preset("model.loss", has_numbers(options) ? "squared_error" : "binary_cross_entropy",
                   "data.target = " + target);
}

void name_merged_classes(Options& options) {
  const std::string& text = options.text("data.merge_classes");
  if (text.empty()) return;
  const std::string chosen = "data.merge_classes = " + text;
  if (has_numbers(options))
    throw ConfigError(chosen + ": with data.target = number there are no classes; leave it out");
  options.fit("data.classes", joined(MergedClasses(text).names(), ","), "by data.merge_classes");
}

// The same data for a single client: all that is not held out.
Options for_one_client(const Options& options) {
  Options one = options;
  one.set("data.clients", "1");
  one.set("data.partition", "iid");
  return one;
}

// Names in parts, as macOS writes them, stay so: they are part of a run's identity.
void set_columns(Options& options, const std::vector<std::string>& columns) {
  const std::string text = joined(columns, ",");
  const std::string& before = options.text("data.columns");
  options.fit("data.columns", composed_text(before) == text ? before : text, kAsInData);
}

// So that files with other columns, or the same under other names, are found out, and new ones have the same
// categories.
void name_columns(Options& options, const ExampleShape& shape) {
  if (!shape.names.empty()) set_columns(options, shape.names);
}

// Tables are read with composed letters. A stored run may have names in parts, and so in another order, and
// keeps both.
void keep_stored_names(Options& options) {
  if (options.text("data.dataset") != "csv") return;
  for (const char* key : {"data.classes", "data.columns"}) {
    const std::string stored = stored_value(options, key).value_or(""), composed = composed_text(stored);
    if (composed != stored && (options.text(key).empty() || composed_text(options.text(key)) == composed))
      options.set(key, stored, {Origin::stored, "as in the run that is resumed"});
  }
}

// A server without data writes them so, and sites whose files have no header must agree with it.
void spell_columns(Options& options) {
  if (!splits_by_site(options) || options.text("data.columns").empty()) return;
  std::vector<std::string> columns = split(options.text("data.columns"));
  for (std::string& column : columns) column = column_text(parse_column(column));
  set_columns(options, columns);
}

// So that new files, and other sites, have the same classes.
void name_classes(Options& options, const ExampleShape& shape) {
  const bool is_numbered = shape.kind != FeatureKind::tokens || options.text("data.dataset") == "tokens";
  const bool sites = options.flag("data.own") && !shape.has_numbers() && is_numbered;
  if (!shape.class_names.empty()) {
    options.fit("data.classes", joined(shape.class_names, ","), kAsInData);
  } else if (sites) {
    options.fit("data.classes", std::to_string(shape.classes), kAsInData);
  }
}

// Returns whether the run to resume was split by position, as all runs without a stored data.split were.
bool resumes_by_position(const Options& options) {
  if (options.schema().find("run.resume") == nullptr || !options.flag("run.resume")) return false;
  const std::filesystem::path file = resumed_folder(options) / "config.ini";
  std::error_code ignored;
  return std::filesystem::exists(file, ignored) && read_config(file).find("data.split") != "content";
}

void choose_split(Options& options) {
  const char* const key = "data.split";
  const std::string& name = options.text("data.dataset");
  const bool has_rows = name != "digits" && name != "shakespeare";
  if (splits_by_content(options) || splits_by_site(options)) {
    if (has_rows) return;
    throw ConfigError("data.split = " + options.text(key) + ": data.dataset = " + name +
                      " has no file of single examples; leave it out");
  }
  if (!is_private_run(options) || name == "digits") return;
  if ((options.text(key) == "auto" || is_derived(options, key)) && has_rows && !is_split_learning(options) &&
      !resumes_by_position(options)) {
    options.fit(key, "content", "in a private run, one example must not move others");
  } else if (!is_derived(options, key)) {
    const char* const reason = "this run cannot be split by content";
    options.set_default(key, "position", reason);  // keeps it out of the digest, so stored runs still match
    options.fit(key, "position", reason);
  }
}

void choose_scaler(Options& options) {
  const char* const key = "data.pictures.scaler";
  if (options.text("data.dataset") != "pictures" || options.integer("data.pictures.size") == 0) return;
  std::string name = options.text(key);
  const auto stored = stored_setting(options, key);
  if (name == "auto") name = stored.value_or("fast");
  // A stored `auto` means that the run scaled nothing; a changed size is refused elsewhere.
  if (stored && stored != name && stored != "auto")
    throw ConfigError("data.pictures.scaler = " + name + ": the run was begun with " + *stored +
                      ", whose pixels differ; leave it out, or begin a new run");
  const char* const reason = "data.pictures.size scales the images";
  if (name == "stb")
    options.set_default(key, name, reason);  // keeps it out of the digest, so stored runs still match
  options.fit(key, name, reason);
}

void choose_crop(Options& options) {
  const char *const random = "client.random_resized_crop", *const centre = "data.pictures.crop";
  if (options.schema().find(random) != nullptr && options.real(random) > 0 && !options.given(centre))
    options.fit(centre, "0.875", "test images are cropped, since training images are");
}

// Given weights fit only their own scale, a private run must not measure one, sites have to agree on theirs,
// and an exact regression has its coefficients in the file's units.
bool may_choose_scale(const Options& options) {
  const std::string& name = options.text("data.dataset");
  return (name == "csv" || name == "npy" || name == "leaf") && !has_users_module(options) &&
         options.text("model.initial").empty() && options.text("distillation.teacher").empty() &&
         !is_private_run(options) && !has_secure_aggregation(options) && !options.flag("data.own") &&
         !splits_by_site(options) && !scales_together(options) &&
         !(has_line_search(options) && options.text("model.name") == "logistic");
}

// Leaves the choice to with_needed_scales().
Options with_open_scales(Options options) {
  options.set_default("data.standardize", "true", "");
  if (has_numbers(options)) options.set_default("data.standardize_target", "true", "");
  return options;
}

void record_chosen_scales(Options& options, const Preparation& preparation) {
  if (!preparation.scales.empty() && !options.given("data.standardize"))
    options.fit("data.standardize", "true", "the largest feature is far from 1");
  if (!preparation.target.is_identity() && !options.given("data.standardize_target"))
    options.fit("data.standardize_target", "true", "the number to learn is far from 1");
}

void choose_partition_file(Options& options) {
  const std::string &path = options.text("data.partition_file"), &name = options.text("data.dataset");
  if (path.empty() && options.text("data.partition") != "file") return;
  const std::string chosen = path.empty() ? "data.partition = file" : "data.partition_file = " + path;
  if (name == "digits" || name == "shakespeare")
    throw ConfigError(chosen + ": data.dataset = " + name + " has no file of single examples; leave it out");
  if (is_private_run(options))
    throw ConfigError(chosen +
                      ": not in a private run, since one example less would move all later ones to " +
                      "other clients; give a column or an array of owners, or a folder per site");
  // A later flag asks for another partition. An earlier one is that of the run which wrote the file.
  const Options::Input *const method = options.find_input("data.partition"), *const file = options.find_input(
                                                                                 "data.partition_file");
  if (method != nullptr && method->value != "file" && !path.empty()) {
    if (file != nullptr && method > file)
      throw ConfigError("data.partition = " + method->value + ": " + chosen +
                        " replaces it; to divide anew, give an empty data.partition_file");
    log_info(chosen + ": replaces data.partition = " + method->value);
  }
  options.unset("data.shards_per_client");
  options.fit("data.partition", "file", "data.partition_file is given");
}

void count_clients_of_file(Options& options, const FederatedData& data) {
  const char* const key = "data.clients";
  if (options.text("data.partition") != "file") return;
  if (options.source(key).origin == Origin::given && options.integer(key) != data.clients())
    throw ConfigError("data.clients = " + options.raw(key) + ": " + options.text("data.partition_file") +
                      " has " + std::to_string(data.clients()) + " clients; leave it out");
  options.fit(key, std::to_string(data.clients()), "as in data.partition_file");
}

// Standardizing hides an offset. Values that the user has given in the file's units would not fit it.
bool may_choose_offset(const Options& options, const std::string& entry) {
  if (options.given("data.offsets") || options.changed("data.shared_scale") ||
      !options.text("model.initial").empty())
    return false;
  if (entry.starts_with(kTargetOffset)) return options.flag("data.standardize_target");
  return options.raw("data.standardize") != "false" && options.text("distillation.teacher").empty() &&
         !options.changed("data.fill") && !options.changed("data.mean");
}

void choose_before_reading(Options& options) {
  choose_dataset(options);
  keep_stored_values(options, StoredPart::data);
  if (is_private_run(options) && is_derived(options, "data.offsets")) options.unset("data.offsets");
  choose_partition_file(options);
  set_implied_settings(options);
  check_target(options);
  check_array_options(options);
  choose_loss(options);
  check_test_examples(options);
  name_merged_classes(options);
  spell_columns(options);
  keep_stored_names(options);
  check_missing(options);
  choose_split(options);
  choose_scaler(options);
  check_crops(options);
  choose_crop(options);
}

// Test examples that are held out of the protected data are evaluated only if the user asks for it. With
// early stopping the setting stays, so that the refusal names its cause.
void choose_private_evaluation(Options& options, bool has_public_tests) {
  const char* const key = "server.evaluate";
  if (is_not_covered(options, "test_rows")) {
    const bool is_asked_for = options.given(key) && !is_derived(options, key);
    if (!is_asked_for && !options.changed("run.patience") && !options.changed("run.target_accuracy") &&
        !options.changed("run.target_metric"))
      options.fit(key, stored_value(options, key).value_or("never"), "the test examples are protected");
  } else if (is_derived(options, key) && evaluates_at_clients(options)) {
    options.fit(key, has_public_tests ? "server" : "never",
                "a private run does not release the clients' metrics");
  }
}

// Call it before classes and categories are written into the configuration.
void choose_within_limits(Options& options, const ExampleShape& shape, bool held_out, DataUser user) {
  if (options.schema().find("privacy.not_covered") == nullptr) return;
  const auto forget_derived = [&] {
    if (options.schema().find(kDerivedKey) != nullptr) options.reset(kDerivedKey, "");
  };
  if (user == DataUser::client) forget_derived();  // its values are its server's
  if (is_private_run(options) || splits_by_content(options)) list_data_limits(options, shape, held_out, user);
  if (is_private_run(options) && user != DataUser::client)
    choose_private_evaluation(options, !held_out && !(user == DataUser::server && needs_no_data(options)));
  forget_derived();
}

void warn_of_lost_digits(const Options& options, const FederatedData& data) {
  const std::vector<std::string> needed = data.source().needed_offsets;
  if (!needed.empty() && !is_private_run(options))
    log_warning("the data has large numbers whose small differences 32-bit floats lose; to keep them, add " +
                joined(needed, ",") + " to the run's data.offsets");
}

}  // namespace

bool choose_offsets(Options& options, const FederatedData& data) {
  if (is_private_run(options)) return false;
  std::vector<std::string> entries = data.source().needed_offsets;
  std::erase_if(entries, [&](const std::string& entry) { return !may_choose_offset(options, entry); });
  if (entries.empty()) return false;
  options.fit("data.offsets", joined(entries, ","),
              "32-bit floats would lose the differences of these numbers");
  return true;
}

void choose_dataset(Options& options) {
  if (is_added(options, "data.dataset") && !options.given("data.dataset") && options.changed("data.path"))
    log_info("data.path is read by this executable's data.dataset = " + options.text("data.dataset") +
             "; for a built-in reader, such as csv, set data.dataset");
  if (options.text("data.dataset") != "digits") return;
  const bool has_path = !options.text("data.path").empty();
  const std::string key = has_path ? "data.path" : "data.test_path";
  const std::string& path = options.text(key);
  if (options.given("data.dataset")) {
    // Only a warning, since the config.ini of an earlier run may have both settings.
    if (has_path)
      log_warning("data.path = " + path +
                  ": not read, since data.dataset = digits generates synthetic examples; " +
                  "data.dataset = " + dataset_at(path).value_or("KIND") + " trains on it");
    return;
  }
  if (path.empty()) {
    // A server without data infers csv from data.columns; its sites find the kind by their own paths.
    if (options.flag("data.own") && !options.text("data.columns").empty())
      options.fit("data.dataset", "csv", "data.columns is given");
    return;
  }
  const std::optional<std::string> kind = dataset_at(path, options);
  if (!kind) {
    if (std::error_code ignored; !std::filesystem::exists(path, ignored))
      throw FileError(key + " = " + path + ": no such file or folder");
    refuse_several_kinds(path);
    refuse_foreign_format(path);
    throw ConfigError(key + " = " + path + ": the kind of its data is not clear; give data.dataset = csv, " +
                      "npy, pictures, tokens, leaf, shakespeare, mnist, fashion_mnist, emnist or cifar10");
  }
  log_info("data.dataset = " + *kind + ", judging by " + key + " = " + path);
  options.fit("data.dataset", *kind, "judging by " + key);
}

std::unique_ptr<FederatedData> make_dataset(Options& options, DataUser user, bool is_new_run) {
  choose_before_reading(options);
  const std::string& name = options.text("data.dataset");
  const bool own = options.flag("data.own");
  if (user == DataUser::server && needs_no_data(options)) {
    auto absent = make_absent_data(options);
    choose_within_limits(options, absent->shape(), /*held_out=*/false, user);
    name_columns(options, absent->shape());
    options.set("data.checksum", "");
    return with_shared_scale(options, normalised(options, std::move(absent)));
  }
  if (own && name == "digits")
    throw ConfigError(
        "data.own = true: data.dataset = digits generates the examples of all clients; a site's own are in "
        "files: data.dataset = csv or npy");
  if (options.raw("data.standardize") != "false" && (name == "digits" || name == "shakespeare"))
    throw ConfigError("data.standardize = " + options.raw("data.standardize") + ": data.dataset = " + name +
                      " has no features to scale; leave it out");
  const bool one_site = own && user != DataUser::all_clients && !has_pooled_data(options);
  if (has_natural_clients(options) && !one_site)
    options.set_default("data.partition", "natural", "the data names the owners of its examples");
  if (one_site && user == DataUser::client && name == "csv") check_own_tables(options);
  const bool may_scale = is_new_run && may_choose_scale(options);
  const auto read = [&] {
    return within_memory(data_path(options, name).string(), [&] {
      return datasets().make(one_site    ? for_one_client(options)
                             : may_scale ? with_open_scales(options)
                                         : options);
    });
  };
  if (std::error_code ignored; !is_added(options, "data.dataset") && name != "digits" &&
                               std::filesystem::is_regular_file(options.text("data.path"), ignored))
    refuse_foreign_format(options.text("data.path"));
  std::unique_ptr<FederatedData> data = read();
  if (may_scale) record_chosen_scales(options, data->preparation(std::nullopt));
  if (is_new_run && choose_offsets(options, *data)) {
    data.reset();
    data = read();
  }
  if (user != DataUser::client && options.changed("data.offsets"))
    check_offsets(options.text("data.offsets"), describe_data(options, *data).shape);
  if (is_new_run || user == DataUser::client) warn_of_lost_digits(options, *data);
  const bool held_out = data->source().held_out;
  if (user != DataUser::client) settle_checksum(options, *data);
  if (one_site) {
    data = make_own_data(std::move(data), options.integer("data.clients"));
  } else {
    data = with_shared_examples(options, std::move(data));
    count_clients_of_file(options, *data);
    options.set_default("data.clients", std::to_string(data->clients()), kAsInData);
    if (own && !splits_by_site(options))
      log_info("data.own = true: this process has the data of all clients; data.partition divides it");
  }
  choose_within_limits(options, data->shape(), held_out, user);
  if (held_out && user != DataUser::client) check_tested(options, *data);
  if (own || have_categories(data->shape().names)) name_columns(options, data->shape());
  if (options.text("data.classes").empty()) name_classes(options, data->shape());
  // A client may have to measure the scale of all pooled data.
  const bool keeps_all = one_site || (own && scales_together(options));
  if (user == DataUser::client && !keeps_all && name != "digits" && data->clients() > 1) {
    log_info("this client trains on its share of the data, one of data.clients = " +
             std::to_string(data->clients()) +
             (own ? "" : "; if the file is its own, data.own = true has it train on all of it"));
    data = make_one_client_data(
        std::move(data), [options] { return with_shared_examples(options, datasets().make(options)); });
  }
  return with_shared_scale(options, normalised(options, with_tested_classes(options, std::move(data))));
}

void use_public_characters(Options& options) {
  if (options.text("data.dataset") == "shakespeare" && options.text("data.classes").empty())
    options.fit("data.classes", stored_value(options, "data.classes").value_or(std::to_string(kAllBytes)),
                "all bytes, since the text is protected");
}

void choose_default_model(Options& options, const ExampleShape& shape) {
  constexpr std::int64_t kSmallestImage = 16;  // lenet's
  if (has_users_module(options)) return;
  const auto& extents = shape.features;
  if (shape.kind == FeatureKind::tokens) {
    options.set_default("model.name", "char_lstm", "the examples are text");
  } else if (extents.size() < 2 || std::min(extents.back(), extents[extents.size() - 2]) < kSmallestImage) {
    options.set_default("model.name", "mlp", "the examples are no images for lenet");
  }
}

void choose_default_metric(Options& options, bool is_scored, bool has_loss) {
  if (!is_scored && (has_loss || !is_private_run(options)))
    options.set_default("run.metric", has_loss ? "loss" : "train_loss", "the model has no accuracy");
}

void keep_measured(Options& options, const ExampleShape& shape) {
  if (shape.fill.empty()) return;
  options.fit("data.fill", fill_text(shape.fill),
              options.text("data.fill").empty() ? "the means of the training examples" : "for each feature");
}

}  // namespace gossamer
