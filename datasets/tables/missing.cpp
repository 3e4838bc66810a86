#include "datasets/tables/missing.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <span>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/example_sets.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/wrappers/mapped_examples.h"

namespace gossamer {
namespace {

const char* const kMissing = "data.missing";
const char* const kFill = "data.fill";

std::vector<float> parse_fill_values(const Options& options, std::size_t features) {
  const std::string& text = options.text(kFill);
  std::vector<float> fill;
  const auto refuse = [&](const std::string& word) {
    throw ConfigError(std::string(kFill) + " = " + text + ": '" + word + "'; expected a number");
  };
  for (const std::string& word : split(text)) {
    float value = 0;
    const char* const begin = word.data() + std::min(word.find_first_not_of(' '), word.size());
    const auto [end, status] = std::from_chars(begin, word.data() + word.size(), value);
    if (status != std::errc{} || end != word.data() + word.size() || !std::isfinite(value)) refuse(word);
    fill.push_back(value);
  }
  if (fill.size() == 1) fill.resize(features, fill.front());
  if (fill.size() != features)
    throw ConfigError(std::string(kFill) + " = " + text + ": " + std::to_string(fill.size()) +
                      " numbers; expected one, or one for each of " + std::to_string(features) +
                      " features (a saved model brings its own, and needs the data.columns of its run)");
  return fill;
}

std::vector<std::size_t> first_features_of_columns(const ExampleShape& shape) {
  std::vector<std::size_t> firsts;
  for (std::size_t feature = 0; std::cmp_less(feature, shape.feature_count());) {
    const std::size_t column = firsts.size();
    firsts.push_back(feature);
    const std::size_t categories =
        column < shape.names.size() ? parse_column(shape.names[column]).categories.size() : 0;
    feature += std::max(1UZ, categories);
  }
  return firsts;
}

}  // namespace

MissingRule missing_rule(const Options& options) {
  const std::string& rule = options.text(kMissing);
  return rule == "mean" ? MissingRule::mean : rule == "drop" ? MissingRule::drop : MissingRule::refuse;
}

void check_missing(const Options& options) {
  const std::string& name = options.text("data.dataset");
  const std::string given = std::string(kMissing) + " = " + options.text(kMissing) + ": ";
  if (missing_rule(options) != MissingRule::refuse && name != "csv" && name != "npy")
    throw ConfigError(given + "data.dataset = " + name + " has no missing values; leave it out");
  if (missing_rule(options) != MissingRule::mean && !options.text(kFill).empty())
    throw ConfigError(std::string(kFill) + " = " + options.text(kFill) + ": with " + given +
                      "nothing is replaced; use data.missing = mean");
}

std::span<const std::string_view> missing_words() {
  static constexpr std::array<std::string_view, 16> kWords{"",     "NA",   "na",  "N/A", "n/a",  "#N/A",
                                                           "#NA",  "<NA>", "NaN", "nan", "-NaN", "-nan",
                                                           "NULL", "null", "\\N", "?"};
  return kWords;
}

bool is_missing(std::string_view field) { return std::ranges::contains(missing_words(), field); }

bool is_missing_number(std::string_view field) {
  static constexpr std::array<std::string_view, 5> kWords{"-", "--", ".", "None", "none"};
  // The errors of spreadsheets' formulas, also in German, French and Spanish.
  static constexpr auto kErrors = std::to_array<std::string_view>(
      {"#DIV/0!",  "#VALUE!", "#REF!", "#NAME?",   "#NUM!",    "#NULL!", "#SPILL!",
       "#CALC!",   "#ERROR!", "#NV",   "#WERT!",   "#BEZUG!",  "#ZAHL!", "#VALEUR!",
       "#NOMBRE!", "#NOM?",   "#N/D",  "#¡DIV/0!", "#¡VALOR!", "#¡REF!", "#¡NUM!"});
  return is_missing(field) || std::ranges::contains(kWords, field) ||
         (field.starts_with('#') && std::ranges::contains(kErrors, field));
}

MissingCount count_missing(const ExampleSet& examples) {
  MissingCount count;
  if (examples.shape().kind == FeatureKind::pixels) return count;
  const std::vector<std::size_t> columns = first_features_of_columns(examples.shape());
  count.all_values = examples.size() * std::ssize(columns);
  std::uint32_t index = 0;
  for_each_example(examples, [&](std::span<const float> features) {
    const auto missing =
        std::ranges::count_if(columns, [&](std::size_t f) { return std::isnan(features[f]); });
    if (missing > 0) count.examples.push_back(index);
    count.values += missing;
    ++index;
  });
  return count;
}

std::vector<float> fill_of(const Options& options, std::string_view dataset, const ExampleSet& training) {
  const ExampleShape& shape = training.shape();
  const auto width = static_cast<std::size_t>(shape.feature_count());
  if (!options.text(kFill).empty()) return parse_fill_values(options, width);
  std::vector<double> sums(width), counts(width);
  for_each_example(training, [&](std::span<const float> features) {
    for (std::size_t f = 0; f < width; ++f) {
      if (std::isnan(features[f])) continue;
      sums[f] += features[f];
      ++counts[f];
    }
  });
  std::vector<float> fill(width);
  for (std::size_t f = 0; f < width; ++f) {
    if (counts[f] == 0) {
      const std::vector<std::string> names = feature_names(shape.names);
      const std::string column = f < names.size() ? names[f] : std::to_string(f + 1);
      throw FileError(
          std::string(dataset) + ": feature " + column +
          " has no value in any training example; data.fill = NUMBER gives one, data.drop leaves the "
          "column out, data.standardize = shared with data.split = site takes the other sites' mean");
    }
    fill[f] = static_cast<float>(sums[f] / counts[f]);
  }
  return fill;
}

std::string fill_text(const std::vector<float>& fill) {
  std::vector<std::string> words;
  words.reserve(fill.size());
  for (const float value : fill) words.push_back(shortest_float(value));
  return joined(words, ",");
}

std::shared_ptr<const ExampleSet> filled(std::shared_ptr<const ExampleSet> examples,
                                         std::vector<float> fill) {
  ExampleShape shape = examples->shape();
  shape.fill = fill;
  auto map = [fill = std::move(fill)](std::size_t count, float* features, std::int64_t*) {
    for (std::size_t i = 0; i < count; ++i, features += fill.size()) {
      for (std::size_t f = 0; f < fill.size(); ++f)
        features[f] = std::isnan(features[f]) ? fill[f] : features[f];
    }
  };
  return std::make_shared<MappedExamples>(std::move(examples), std::move(map), std::move(shape));
}

}  // namespace gossamer
