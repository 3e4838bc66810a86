#include "client/datasets/checks/data_limits.h"

#include <algorithm>
#include <string>
#include <vector>

#include "client/datasets/npy.h"
#include "client/datasets/splits/content_split.h"
#include "client/datasets/tables/feature_columns.h"
#include "core/settings/not_covered.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/text.h"

namespace gossamer {
namespace {

// Clears privacy.not_covered, except for values that an earlier start found in the data (they look user-given
// now), and for the test examples that gossamer pca held out.
void clear_uncovered_facts(Options& options) {
  for (const std::string& name : not_covered(options)) {
    const bool stays = name == "classes" || name == "categories" || name == "row_count" ||
                       (name == "test_rows" && options.real("privacy.setup_noise") > 0);
    if (!stays) set_not_covered(options, name, false);
  }
}

bool infers_categories(const Options& options, const ExampleShape& shape) {
  if (!have_categories(shape.names)) return false;
  const auto with_categories_in = [](const std::vector<std::string>& columns) {
    return std::ranges::count_if(
        columns, [](const std::string& column) { return !parse_column(column).categories.empty(); });
  };
  return with_categories_in(shape.names) > with_categories_in(split(options.text("data.columns")));
}

bool infers_classes(const Options& options, const ExampleShape& shape) {
  constexpr std::int64_t kClassesOfMnist = 10;
  const std::string& name = options.text("data.dataset");
  if (name == "tokens") return options.text("data.classes").empty();
  if (shape.has_numbers() || shape.is_multi_label || shape.kind == FeatureKind::tokens) return false;
  if (name == "pictures") return chosen_classes(options).names.empty();
  if (!options.text("data.classes").empty() || name == "cifar10" || name == "emnist") return false;
  return (name != "mnist" && name != "fashion_mnist") || shape.classes > kClassesOfMnist;
}

// Returns whether the examples name their owners; otherwise there are no owners, or each has a file.
bool examples_have_owners(const Options& options) {
  const std::string& name = options.text("data.dataset");
  if (name == "csv") return !options.text("data.client_column").empty();
  if (name == "npy") return npy_has_owners(data_path(options, name));
  return name == "leaf" || name == "shakespeare";
}

}  // namespace

void list_data_limits(Options& options, const ExampleShape& shape, bool held_out, DataUser user) {
  if (options.schema().find("privacy.not_covered") == nullptr) return;
  if (!is_private_run(options) && !splits_by_content(options)) return;
  clear_uncovered_facts(options);
  const std::string& name = options.text("data.dataset");
  if (name == "digits") return;
  const auto list_if = [&](bool applies, const char* limit) {
    if (applies) set_not_covered(options, limit);
  };
  list_if(infers_categories(options, shape), "categories");
  list_if(infers_classes(options, shape), "classes");
  list_if(shape.kind == FeatureKind::tokens && name != "tokens", "vocabulary");
  list_if(name == "pictures" && options.text("data.pictures.channels") == "auto", "channels");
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

}  // namespace gossamer
