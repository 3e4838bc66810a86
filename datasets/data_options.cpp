#include "datasets/data_options.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>

#include "core/error.h"
#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/added_methods.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/system/input_memory.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/npy.h"
#include "datasets/checks/data_changes.h"
#include "datasets/checks/data_limits.h"
#include "datasets/files/data_file.h"
#include "datasets/files/data_kind.h"
#include "datasets/partitions/partition.h"
#include "datasets/pictures/crops.h"
#include "datasets/pictures/scaling.h"
#include "datasets/preparation/merged_classes.h"
#include "datasets/preparation/normalised.h"
#include "datasets/preparation/preparation.h"
#include "datasets/preparation/shared_scale.h"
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
  options.set("data.columns", composed_text(before) == text ? std::string(before) : text);
}

// So that files with other columns, or the same under other names, are found out, and new ones have the same
// categories.
void name_columns(Options& options, const ExampleShape& shape) {
  if (!shape.names.empty()) set_columns(options, shape.names);
}

// Tables are read with composed letters. A stored run may have names in parts, and so in another order, and keeps both.
void keep_stored_names(Options& options) {
  if (options.text("data.dataset") != "csv") return;
  for (const char* key : {"data.classes", "data.columns"}) {
    const std::string stored = stored_value(options, key, "").value_or(""), composed = composed_text(stored);
    if (composed != stored && (options.text(key).empty() || composed_text(options.text(key)) == composed))
      options.set(key, stored);
  }
}

// A server without data writes them so, and sites whose files have no header must agree with it.
void spell_columns(Options& options) {
  if (!splits_by_site(options) || options.text("data.columns").empty()) return;
  std::vector<std::string> columns = split(options.text("data.columns"));
  for (std::string& column : columns) column = column_text(parse_column(column));
  set_columns(options, columns);
}

void check_test_examples(const Options& options) {
  const std::string& name = options.text("data.dataset");
  if (const std::string& path = options.text("data.test_path");
      !path.empty() && name != "csv" && name != "pictures" && name != "tokens" &&
      !is_added(options, "data.dataset"))
    throw ConfigError("data.test_path = " + path +
                      ": only used with data.dataset = csv, pictures or tokens; " +
                      (name == "npy" ? "npy has the arrays x_test and y_test" : "leave it out"));
  if (options.real("data.validation_fraction") == 0) return;
  const std::string chosen = "data.validation_fraction = " + options.raw("data.validation_fraction");
  if (name == "shakespeare")
    throw ConfigError(chosen + ": not possible with data.dataset = shakespeare; leave it out");
  if (is_private_run(options))
    throw ConfigError(chosen + ": would evaluate on protected examples without noise; leave it out");
}

// So that new files, and other sites, have the same classes.
void name_classes(Options& options, const ExampleShape& shape) {
  const bool is_numbered = shape.kind != FeatureKind::tokens || options.text("data.dataset") == "tokens";
  const bool sites = options.flag("data.own") && !shape.has_numbers() && is_numbered;
  if (!shape.class_names.empty()) {
    options.set("data.classes", joined(shape.class_names, ","));
  } else if (sites) {
    options.set("data.classes", std::to_string(shape.classes));
  }
}

// Numbers need a loss of their own.
void check_target(Options& options) {
  const std::string chosen = "data.target = " + options.text("data.target");
  const std::string& name = options.text("data.dataset");
  if (!has_numbers(options) && options.flag("data.standardize_target"))
    throw ConfigError("data.standardize_target = true: only used with data.target = number, but " + chosen);
  if (!has_numbers(options)) return;
  if (name != "csv" && name != "npy" && !is_added(options, "data.dataset"))
    throw ConfigError(chosen + ": data.dataset = " + name + " has classes; use csv or npy");
  if (!options.text("data.classes").empty())
    throw ConfigError("data.classes = " + options.text("data.classes") + ": with " + chosen +
                      " there are none; leave it out");
  if (options.text("model.loss") != "module") options.preset("model.loss", "squared_error", chosen);
}

std::int64_t parse_count_up_to(const std::string& text, std::int64_t most) {
  std::int64_t count = 0;
  const auto [end, status] = std::from_chars(text.data(), text.data() + text.size(), count);
  if (status != std::errc{} || end != text.data() + text.size() || count < 2 || count > most)
    throw ConfigError("data.classes = " + text + ": expected the number of classes, or their names");
  return count;
}

}  // namespace

bool has_natural_clients(const Options& options) {
  const std::string& name = options.text("data.dataset");
  if (name == "csv")
    return !options.text("data.client_column").empty() || chosen_tables(options).train.size() > 1;
  if (name == "npy") return npy_has_owners(data_path(options, name));
  return name == "digits" || name == "shakespeare" || name == "leaf";
}

bool has_numbers(const Options& options) { return options.text("data.target") == "number"; }

std::unique_ptr<FederatedData> make_dataset(Options& options, DataUser user) {
  settle_dataset(options);
  set_implied_settings(options);
  const std::string& name = options.text("data.dataset");
  check_target(options);
  check_array_options(options);
  check_test_examples(options);
  settle_merged_classes(options);
  spell_columns(options);
  keep_stored_names(options);
  check_missing(options);
  settle_split(options);
  if (name == "npy" || name == "tokens") keep_stored_value(options, "data.reader_version", "1");
  settle_scaler(options);
  settle_crops(options);
  const bool own = options.flag("data.own");
  if (user == DataUser::server && needs_no_data(options)) {
    auto absent = make_absent_data(options);
    list_data_limits(options, absent->shape(), /*held_out=*/false, user);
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
  if (has_natural_clients(options) && !one_site) options.set_default("data.partition", "natural");
  if (one_site && user == DataUser::client && name == "csv") check_own_tables(options);
  std::unique_ptr<FederatedData> data = within_memory(data_path(options, name).string(), [&] {
    return datasets().make(one_site ? for_one_client(options) : options);
  });
  const bool held_out = data->source().held_out;
  if (user != DataUser::client) settle_checksum(options, *data);
  if (one_site) {
    data = make_own_data(std::move(data), options.integer("data.clients"));
  } else {
    data = with_shared_examples(options, std::move(data));
    options.set_default("data.clients", std::to_string(data->clients()));
    if (own && !splits_by_site(options))
      log_info("data.own = true: this process has the data of all clients; data.partition divides it");
  }
  list_data_limits(options, data->shape(), held_out, user);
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

// A split by content may hold out none of a few examples.
void check_tested(const Options& options, const FederatedData& data) {
  if (data.test()->size() > 0 || !evaluates_at_server(options)) return;
  throw ConfigError("data.test_fraction = " + shortest(test_fraction(options)) + ": no example of " +
                    data_path(options, options.text("data.dataset")).string() +
                    " is held out; give more, test examples of their own, or server.evaluate = never");
}

void keep_measured(Options& options, const ExampleShape& shape) {
  if (!shape.fill.empty()) options.set("data.fill", fill_text(shape.fill));
}

double test_fraction(const Options& options) {
  // The name that the key had when only tables had it.
  constexpr const char* kOfTables = "data.csv.test_fraction";
  const double fraction = options.real("data.test_fraction");
  if (options.text("data.dataset") != "csv" || !options.changed(kOfTables)) return fraction;
  if (options.changed("data.test_fraction") && fraction != options.real(kOfTables))
    throw ConfigError(std::string(kOfTables) + " = " + options.raw(kOfTables) + ": data.test_fraction = " +
                      options.raw("data.test_fraction") + " is the same setting; give one of them");
  return options.real(kOfTables);
}

Classes chosen_classes(const Options& options) {
  Classes classes;
  const std::string& text = options.text("data.classes");
  if (text.empty()) return classes;
  classes.names = split(text);
  if (classes.names.size() > 1) {
    classes.count = std::ssize(classes.names);
    return classes;
  }
  classes.names.clear();
  const bool may_be_words = has_class_arrays(options) || options.text("data.dataset") == "tokens";
  classes.count = parse_count_up_to(text, may_be_words ? kLargestExactInteger : kMostClasses);
  return classes;
}

std::int64_t parse_class_count(const std::string& text) { return parse_count_up_to(text, kMostClasses); }

std::int64_t count_classes(const Options& options, const std::string& dataset, std::int64_t most) {
  const std::int64_t chosen = chosen_classes(options).count;
  if (chosen > 0 && most >= chosen)
    throw ConfigError("data.classes = " + options.text("data.classes") + ": " + dataset + " has the label " +
                      std::to_string(most) + "; expected at least " + std::to_string(most + 1) +
                      (has_class_arrays(options) ? ", or data.ignore_index = " + std::to_string(most) : ""));
  return chosen > 0 ? chosen : std::max<std::int64_t>(2, most + 1);
}

std::filesystem::path data_path(const Options& options, std::string_view name) {
  if (const std::string& path = options.text("data.path"); !path.empty()) return path;
  const char* root = std::getenv("GOSSAMER_DATA");
  return std::filesystem::path(root != nullptr && *root != '\0' ? root : "data") / name;
}

}  // namespace gossamer
