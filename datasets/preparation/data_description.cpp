#include "datasets/preparation/data_description.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/data_options.h"
#include "datasets/files/data_file.h"
#include "datasets/pictures/crops.h"
#include "datasets/preparation/merged_classes.h"
#include "datasets/splits/content_split.h"
#include "datasets/splits/held_out.h"
#include "datasets/tables/csv_files.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/table_reading.h"

namespace gossamer {
namespace {

std::size_t feature_column_count(const ExampleShape& shape) {
  return shape.names.empty() ? static_cast<std::size_t>(shape.feature_count()) : shape.names.size();
}

// Returns the layout of a headerless file that these settings could read; unknown if they name columns.
TableForm table_form_from_settings(const Options& options, std::size_t features) {
  CsvColumns wanted;
  wanted.label = options.text("data.label");
  wanted.client = options.text("data.client_column");
  if (!options.text("data.drop").empty()) wanted.drop = split(options.text("data.drop"));
  std::set<std::string> others(wanted.drop.begin(), wanted.drop.end());
  if (!wanted.client.empty()) others.insert(wanted.client);
  const std::vector<bool> blank(features + others.size() + 1);
  try {
    const CsvPlan plan = plan_columns("", std::vector<std::string>(blank.size()), blank, false, wanted);
    return plan.features.size() == features ? form_of_plan(plan, blank, false) : TableForm{};
  } catch (const Error&) {
    return {};
  }
}

CsvColumns described_columns(const DataDescription& description) {
  const ExampleShape& shape = description.shape;
  CsvColumns columns;
  columns.label = description.label;
  columns.classes = shape.class_names;
  columns.numbers = shape.has_numbers();
  if (columns.classes.empty() && !columns.numbers) columns.classes = {std::to_string(shape.classes)};
  columns.merges = description.merges;
  columns.offsets = description.offsets;
  columns.features = shape.names;
  columns.known_features = feature_column_count(shape);
  columns.form = description.form;
  columns.may_miss = description.missing != MissingRule::refuse;
  columns.kinds_known = true;
  return columns;
}

LabelledExamples read_described_tables(const DataDescription& description,
                                       const std::vector<std::filesystem::path>& files,
                                       const CsvColumns& columns) {
  CsvTable table = read_tables(files, columns);
  if (std::cmp_not_equal(table.columns, columns.known_features))
    refuse_file(files.front().string(), 0,
                std::to_string(table.columns) + " columns of features; expected " +
                    std::to_string(columns.known_features) + " as in the training data");
  return examples_of_table(std::move(table), description.shape.classes);
}

bool are_finite_floats(const std::vector<float>& values) {
  return std::ranges::all_of(values, [](float value) { return std::isfinite(value); });
}

bool is_valid_table_form(const TableForm& form, std::size_t columns) {
  constexpr std::int64_t kMostFields = 1 << 24;
  if (form.fields == 0) return true;
  const auto is_inside = [&](std::int64_t at) { return at >= -1 && at < form.fields && at != form.label; };
  return form.fields > 0 && form.fields <= kMostFields && form.blank_fields >= 0 && form.label >= 0 &&
         form.label < form.fields && form.features.size() == columns &&
         std::ranges::all_of(form.features, is_inside);
}

}  // namespace

DataDescription describe_table(const Options& options, ExampleShape shape, const DataSource& source) {
  DataDescription description{std::move(shape)};
  description.missing = missing_rule(options);
  description.offsets = options.text("data.offsets");
  ExampleShape& described = description.shape;
  described.fill.clear();
  described.crop = options.real("data.pictures.crop");
  described.kind = source.kind.value_or(described.kind);
  if (described.class_names.empty()) described.class_names = chosen_classes(options).names;
  // The rest describes a table, whose rows can also be given to a model that was trained on flat arrays.
  if (described.kind == FeatureKind::tokens || described.features.size() != 1) return description;
  if (described.names.empty() && !options.text("data.columns").empty()) {
    for (const std::string& column : split(options.text("data.columns")))
      described.names.push_back(column_text(parse_column(column)));
  }
  description.form = source.form.fields > 0
                         ? source.form
                         : table_form_from_settings(options, feature_column_count(described));
  // Drops the categories' spellings, since a rare one would reveal that its row is in the data.
  if (is_private_run(options) || splits_by_content(options)) description.form.spellings.clear();
  description.label = source.label.empty() ? options.text("data.label") : source.label;
  description.client_column = options.text("data.client_column");
  description.merges = options.text("data.merge_classes");
  return description;
}

DataDescription describe_data(const Options& options, const FederatedData& data,
                              std::optional<ClientId> client) {
  DataDescription description = describe_table(options, data.shape(), data.source());
  description.preparation = data.preparation(client);
  return description;
}

void check_description(const DataDescription& description, const std::string& file) {
  const auto require = [&](bool holds, const char* part) {
    if (!holds) throw FileError(file + ": invalid " + part + " in its description of the data");
  };
  const ExampleShape& shape = description.shape;
  constexpr std::int64_t kMostFeatures = std::int64_t{1} << 31U;
  std::int64_t count = 1;
  for (const std::int64_t extent : shape.features) {
    require(extent >= 1 && extent <= kMostFeatures / count, "shape");
    count *= extent;
  }
  require(!shape.features.empty() && shape.labels >= 1, "shape");
  require(shape.crop == 0 || (shape.crop >= kSmallestCentreCrop && shape.crop <= 1 &&
                              shape.features.size() == 3 && shape.features[1] == shape.features[2]),
          "crop");
  const auto features = static_cast<std::size_t>(count);
  if (!shape.arrays.empty()) {
    ExampleShape of_arrays;
    set_arrays(shape.arrays, of_arrays);
    require(of_arrays.features == shape.features, "arrays");
  }
  require(shape.has_label_array() ? shape.labels > 1 && shape.labels == product_of(shape.label_extents) &&
                                        shape.kind != FeatureKind::tokens
                                  : shape.labels == 1 || shape.kind == FeatureKind::tokens,
          "shape of the target");
  require(!shape.is_multi_label || (shape.has_label_array() && shape.classes == 2), "labels");
  require(shape.classes >= 1 && shape.classes <= (shape.labels > 1 ? kLargestExactInteger : kMostClasses) &&
              (shape.class_names.empty() || std::ssize(shape.class_names) == shape.classes),
          "classes");
  require(shape.names.empty() || feature_names(shape.names).size() == features, "columns");
  require(is_valid_table_form(description.form, feature_column_count(shape)), "positions of columns");
  const Preparation& steps = description.preparation;
  require((steps.fill.empty() || steps.fill.size() == features) && are_finite_floats(steps.fill),
          "fill values");
  for (const FeatureScale& scale : steps.scales)
    require(!scale.mean.empty() && features % scale.mean.size() == 0 &&
                scale.inverse_deviation.size() == scale.mean.size() && are_finite_floats(scale.mean) &&
                are_finite_floats(scale.inverse_deviation),
            "scale");
  require(are_finite_floats({steps.target.mean, steps.target.deviation}) && steps.target.deviation > 0 &&
              (steps.target.is_identity() || shape.has_numbers()),
          "scale of the number");
  const char* part = "offsets";
  try {
    check_offsets(description.offsets, shape);
    part = "merged classes";
    require(description.merges.empty() || MergedClasses(description.merges).names() == shape.class_names,
            part);
  } catch (const ConfigError&) {
    require(false, part);
  }
}

void check_offsets(const std::string& offsets, const ExampleShape& shape) {
  const bool has_columns =
      shape.kind == FeatureKind::reals && shape.features.size() == 1 && shape.arrays.size() < 2;
  Offsets(offsets).check(shape.names, has_columns ? feature_column_count(shape) : 0,
                         shape.has_numbers() && shape.labels == 1);
}

std::shared_ptr<const ExampleSet> read_new_rows(const DataDescription& description,
                                                const std::filesystem::path& file) {
  CsvColumns columns = described_columns(description);
  columns.unlabelled_features = columns.known_features;
  return read_described_tables(description, {file}, columns).set;
}

LabelledExamples read_test_rows(const DataDescription& description, const std::filesystem::path& place) {
  CsvFiles files = find_tables(place);
  files.train = test_tables(files);
  if (files.train.empty()) throw FileError(place.string() + ": no such file, and no folder with tables");
  CsvColumns columns = described_columns(description);
  columns.client = description.client_column;
  columns.is_test = true;
  columns.may_lack_features = description.missing == MissingRule::mean && files.train.size() > 1;
  columns.label_hint = "; rows to evaluate on need their labels";
  LabelledExamples rows = read_described_tables(description, files.train, columns);
  if (description.missing == MissingRule::drop) drop_incomplete_examples(place.string(), "test ", rows);
  return rows;
}

}  // namespace gossamer
