#include "datasets/checks/data_limits.h"

#include <algorithm>
#include <string>
#include <vector>

#include "core/error.h"
#include "core/settings/derived_values.h"
#include "core/settings/not_covered.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/npy_folder.h"
#include "datasets/shakespeare.h"
#include "datasets/splits/absent_data.h"
#include "datasets/splits/content_split.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer {
namespace {

// Clears privacy.not_covered, except for the test examples that gossamer pca held out.
void clear_uncovered_facts(Options& options) {
  for (const std::string& name : not_covered(options)) {
    if (name != "test_rows" || options.real("privacy.setup_noise") == 0)
      set_not_covered(options, name, false);
  }
}

bool infers_categories(const Options& options, const ExampleShape& shape) {
  if (!have_categories(shape.names)) return false;
  const auto with_categories_in = [](const std::vector<std::string>& columns) {
    return std::ranges::count_if(
        columns, [](const std::string& column) { return !parse_column(column).categories.empty(); });
  };
  return is_derived(options, "data.columns") ||
         with_categories_in(shape.names) > with_categories_in(split(options.text("data.columns")));
}

bool infers_classes(const Options& options, const ExampleShape& shape) {
  constexpr std::int64_t kClassesOfMnist = 10;
  const std::string& name = options.text("data.dataset");
  if (is_derived(options, "data.classes") && options.text("data.merge_classes").empty()) return true;
  if (name == "tokens") return options.text("data.classes").empty();
  if (shape.has_numbers() || shape.is_multi_label || shape.kind == FeatureKind::tokens) return false;
  if (name == "pictures") return chosen_classes(options).names.empty();
  if (!options.text("data.classes").empty() || name == "cifar10" || name == "emnist") return false;
  return (name != "mnist" && name != "fashion_mnist") || shape.classes > kClassesOfMnist;
}

// Returns whether the examples name their owners; otherwise there are no owners, or each has a file.
bool examples_have_owners(const Options& options) {
  const std::string& name = options.text("data.dataset");
  if (name == "csv" || name == "pictures") return !options.text("data.client_column").empty();
  if (name == "npy") return npy_has_owners(data_path(options, name));
  return name == "leaf" || name == "shakespeare";
}

// Returns data.columns with placeholders, since the message must not suggest the categories of the rows.
std::string form_of_columns(const ExampleShape& shape) {
  constexpr std::size_t kMostNamed = 12;
  std::vector<std::string> columns, with_categories;
  for (const std::string& text : shape.names) {
    FeatureColumn column = parse_column(text);
    if (!column.categories.empty()) {
      column.categories = {"A", "B"};
      with_categories.push_back(column.name);
    }
    columns.push_back(column_text(column));
  }
  if (columns.size() > kMostNamed) columns[kMostNamed] = "...";
  if (with_categories.size() > kMostNamed) with_categories[kMostNamed] = "...";
  columns.resize(std::min(columns.size(), kMostNamed + 1));
  with_categories.resize(std::min(with_categories.size(), kMostNamed + 1));
  return '\'' + joined(columns, ",") + "' (all features, with the categories of " + joined(with_categories) +
         ')';
}

}  // namespace

void list_data_limits(Options& options, const ExampleShape& shape, bool held_out, DataUser user) {
  clear_uncovered_facts(options);
  const std::string& name = options.text("data.dataset");
  if (name == "digits") return;
  const auto list_if = [&](bool applies, const char* limit) {
    if (applies) set_not_covered(options, limit);
  };
  list_if(infers_categories(options, shape), "categories");
  list_if(infers_classes(options, shape), "classes");
  list_if(name == "shakespeare" && shape.classes != kAllBytes, "vocabulary");
  const bool has_data = user != DataUser::server || !needs_no_data(options);
  const bool infers_channels = has_data && options.text("data.pictures.channels") == "auto";
  list_if(name == "pictures" && (infers_channels || is_derived(options, "data.pictures.channels")),
          "channels");
  list_if(name == "pictures" && is_derived(options, "data.pictures.size"), "picture_size");
  list_if(name == "pictures" && !has_data && is_derived(options, "data.features"), "picture_shape");
  list_if(is_derived(options, "data.fill") && options.text("data.missing") == "mean", "fill");
  const bool one_site =
      options.flag("data.own") && user != DataUser::all_clients && !has_pooled_data(options);
  if (one_site && user == DataUser::server) return;  // the server's examples belong to no client
  const bool natural = !one_site && options.text("data.partition") == "natural";
  const bool dealt = !one_site && !natural && options.integer("data.clients") > 1;
  list_if(held_out && user != DataUser::client, "test_rows");
  list_if(!splits_by_content(options) && (held_out || dealt), "split");
  list_if(natural &&
              (has_central_noise(options) || has_distributed_noise(options) || examples_have_owners(options)),
          "clients");
  list_if(dealt && !has_example_noise(options) && examples_have_owners(options), "shares");
}

void require_public_names(const Options& options, const ExampleShape& shape) {
  std::vector<std::string> flags;
  const auto need = [&](const char* limit, const std::string& flag) {
    if (is_not_covered(options, limit)) flags.push_back("--" + flag);
  };
  need("classes", chosen_classes(options).names.empty() ? "data.classes N (their number)"
                                                        : "data.classes A,B (all their names)");
  need("categories", "data.columns " + form_of_columns(shape));
  need("vocabulary", "data.classes " + std::to_string(kAllBytes) + " (all bytes as characters)");
  need("channels", "data.pictures.channels 1 or 3");
  need("picture_size", "data.pictures.size N");
  need("picture_shape", "data.features C,H,W");
  need("fill", "data.fill X (in place of missing values)");
  if (flags.empty()) return;
  // Later checks would ask for these, one at a time.
  if (options.text("data.missing") == "mean" && options.text("data.fill").empty())
    flags.emplace_back("--data.fill X (in place of missing values)");
  if (options.raw("data.standardize") == "shared")
    flags.emplace_back("--data.standardize false (data.mean and data.deviation scale instead)");
  if (has_example_noise(options) && options.flag("data.own") && options.real("privacy.sampling_rate") == 0)
    flags.emplace_back("--privacy.sampling_rate Q --privacy.lot_size N (Q times a site's rough size)");
  throw ConfigError(
      "the model of a private run must not have what gossamer init or a run has read from the protected "
      "examples, so give from public knowledge: " +
      joined(flags, "; "));
}

}  // namespace gossamer
