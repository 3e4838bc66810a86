#include "datasets/data_options.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>

#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/npy_folder.h"
#include "datasets/arrays/token_layouts.h"
#include "datasets/files/data_file.h"
#include "datasets/pictures/picture_set.h"
#include "datasets/tables/csv_files.h"

namespace gossamer {
namespace {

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
  if (!options.text("data.partition_file").empty() || !options.text("data.client_column").empty()) return true;
  const std::filesystem::path place = data_path(options, name);
  if (name == "csv") return chosen_tables(options).train.size() > 1;
  if (name == "npy") return npy_has_owners(place) || !array_sites(place).empty();
  if (name == "pictures") return pictures_have_sites(options);
  if (name == "tokens") return !find_token_files(place).sites.empty();
  return name == "digits" || name == "shakespeare" || name == "leaf";
}

bool has_numbers(const Options& options) { return options.text("data.target") == "number"; }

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

void check_target(const Options& options) {
  const std::string chosen = "data.target = " + options.text("data.target");
  const std::string& name = options.text("data.dataset");
  for (const char* key : {"data.label", "data.client_column"}) {
    if (options.changed(key) && name != "csv" && name != "pictures")
      throw ConfigError(std::string(key) + " = " + options.text(key) +
                        ": only used with data.dataset = csv or pictures, but data.dataset = " + name);
  }
  if (!has_numbers(options) && options.flag("data.standardize_target"))
    throw ConfigError("data.standardize_target = true: only used with data.target = number, but " + chosen);
  if (!has_numbers(options)) return;
  if (name != "csv" && name != "npy" && !is_added(options, "data.dataset"))
    throw ConfigError(chosen + ": data.dataset = " + name + " has classes; use csv or npy");
  if (!options.text("data.classes").empty())
    throw ConfigError("data.classes = " + options.text("data.classes") + ": with " + chosen +
                      " there are none; leave it out");
}

// A split by content may hold out none of a few examples.
void check_tested(const Options& options, const FederatedData& data) {
  if (data.test()->size() > 0 || !evaluates_at_server(options)) return;
  throw ConfigError("data.test_fraction = " + shortest(test_fraction(options)) + ": no example of " +
                    data_path(options, options.text("data.dataset")).string() +
                    " is held out; give more, test examples of their own, or server.evaluate = never");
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
