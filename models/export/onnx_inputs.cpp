#include "models/export/onnx_inputs.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <numeric>
#include <optional>

#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/preparation/offsets.h"
#include "datasets/tables/feature_columns.h"
#include "models/networks/network.h"

namespace gossamer {
namespace {

// Returns the categories as floats; not set unless each is a number that a float tells from its neighbours.
std::optional<std::vector<float>> categories_as_numbers(const FeatureColumn& column) {
  constexpr float kFirstInexact = 1 << 24;
  std::vector<float> numbers;
  for (const std::string& category : column.categories) {
    float number = 0;
    const char* const end = category.data() + category.size();
    const auto parsed = std::from_chars(category.data(), end, number);
    if (parsed.ec != std::errc{} || parsed.ptr != end || !(std::abs(number) < kFirstInexact) ||
        std::ranges::contains(numbers, number))
      return std::nullopt;
    numbers.push_back(number);
  }
  return numbers;
}

using Spellings = std::map<std::string, std::string>;

// Returns the commonest spellings that the table reader maps to this category: it turns commas and bars into
// blanks, trims blanks, and compares numbers by value. New rows may use them, and a server without data or a
// private run records no spellings.
std::vector<std::string> usual_spellings(const std::string& category) {
  constexpr std::size_t kMostVaried = 27;
  std::vector<std::string> spellings{category};
  const auto vary = [&](const char* blanks, std::string_view marks) {
    for (std::size_t at = category.find(blanks); at != std::string::npos;
         at = category.find(blanks, at + 1)) {
      const std::size_t known = spellings.size();
      for (std::size_t i = 0; i < known && known < kMostVaried; ++i) {
        for (const char mark : marks) spellings.emplace_back(std::string(spellings[i]))[at] = mark;
      }
    }
  };
  vary("  ", ",");
  vary(" ", ",|");
  if (category.find_first_not_of("0123456789") == std::string::npos) {
    constexpr std::size_t kLongestCode = 5;
    spellings.push_back(category + ".0");
    for (std::string code = category; code.size() < kLongestCode;)
      spellings.push_back(code.insert(0, 1, '0'));
  }
  for (std::size_t i = 0, known = spellings.size(); i < known; ++i) {
    spellings.push_back(' ' + spellings[i]);
    spellings.push_back(spellings[i] + ' ');
  }
  return spellings;
}

// Adds nodes that map texts to [n, 1] floats: the category's number, -1 if unknown, and NaN if missing.
std::string add_category_lookup(OnnxGraph& graph, const std::string& texts, const FeatureColumn& column,
                                const Spellings& seen) {
  constexpr std::int64_t kMissing = -2;
  std::map<std::string, std::int64_t> numbers;
  for (std::size_t i = 0; i < column.categories.size(); ++i)
    numbers.emplace(to_valid_utf8(column.categories[i]), i);
  for (std::size_t i = 0; i < column.categories.size(); ++i) {
    for (const std::string& spelling : usual_spellings(to_valid_utf8(column.categories[i])))
      numbers.emplace(spelling, i);
  }
  for (const std::string_view word : missing_words()) {
    numbers.emplace(word, kMissing);
    numbers.emplace(' ' + std::string(word), kMissing);
  }
  for (const auto& [spelling, category] : seen) {
    if (const auto found = numbers.find(to_valid_utf8(category)); found != numbers.end())
      numbers.emplace(to_valid_utf8(spelling), found->second);
  }
  std::vector<std::string> keys;
  std::vector<std::int64_t> values;
  for (const auto& [key, value] : numbers) {
    keys.push_back(key);
    values.push_back(value);
  }
  const std::string found = graph.reshape_to_batch(
      graph.node("LabelEncoder", {texts},
                 {{"keys_strings", keys}, {"values_int64s", values}, {"default_int64", std::int64_t{-1}}}),
      {1});
  return graph.node("Where", {graph.node("Equal", {found, graph.scalar("missing", kMissing)}),
                              graph.scalar("nan", std::numeric_limits<float>::quiet_NaN()),
                              graph.cast(found, OnnxType::float32)});
}

std::string add_column_features(OnnxGraph& graph, const std::string& input, const FeatureColumn& column,
                                const Spellings& seen) {
  if (column.categories.empty()) return graph.reshape_to_batch(input, {1});
  std::optional<std::vector<float>> numbers = categories_as_numbers(column);
  const std::string given =
      numbers ? graph.reshape_to_batch(input, {1}) : add_category_lookup(graph, input, column, seen);
  if (!numbers) {
    numbers.emplace(column.categories.size());
    std::iota(numbers->begin(), numbers->end(), 0.0F);
  }
  const std::string ones =
      graph.cast(graph.node("Equal", {given, graph.list("categories", *numbers)}), OnnxType::float32);
  return graph.node("Where", {graph.node("IsNaN", {given}), given, ones});
}

std::string add_bytes_to_floats(OnnxGraph& graph, const std::string& bytes) {
  return graph.node("Div", {graph.cast(bytes, OnnxType::float32), graph.scalar("white", 255.0F)});
}

std::string add_offsets(OnnxGraph& graph, const std::string& doubles, const std::vector<double>& offsets) {
  return graph.cast(graph.node("Sub", {doubles, graph.list("offsets", offsets)}), OnnxType::float32);
}

// Returns one offset per feature, or none.
std::vector<double> offsets_per_feature(const DataDescription& data) {
  const std::vector<std::string>& names = data.shape.names;
  const auto count = names.empty() ? static_cast<std::size_t>(data.shape.feature_count()) : names.size();
  std::vector<double> offsets;
  for (std::size_t i = 0; const double offset : Offsets(data.offsets).of_columns(names, count)) {
    const std::size_t categories = names.empty() ? 0 : parse_column(names[i++]).categories.size();
    offsets.insert(offsets.end(), std::max<std::size_t>(categories, 1), categories == 0 ? offset : 0);
  }
  return offsets;
}

// Adds one input per column and returns their features. Inputs come first, so they get the columns' names.
std::vector<std::string> add_column_inputs(OnnxGraph& graph, const std::vector<std::string>& names,
                                           const DataDescription& data) {
  std::vector<double> offsets = Offsets(data.offsets).of_columns(names, names.size());
  offsets.resize(names.size());
  std::vector<std::string> parts;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const FeatureColumn column = parse_column(names[i]);
    if (!column.categories.empty()) offsets[i] = 0;
    const OnnxType numbers = offsets[i] != 0 ? OnnxType::float64 : OnnxType::float32;
    parts.push_back(graph.input(column.name, categories_as_numbers(column) ? numbers : OnnxType::text, {}));
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (offsets[i] != 0) parts[i] = add_offsets(graph, parts[i], {offsets[i]});
    parts[i] = add_column_features(graph, parts[i], parse_column(names[i]), data.form.spellings);
  }
  return parts;
}

std::vector<std::string> add_array_inputs(OnnxGraph& graph, const std::vector<InputArray>& arrays) {
  using Type = InputArray::Type;
  std::vector<std::string> parts;
  for (const InputArray& array : arrays) {
    const OnnxType type = array.type == Type::bytes      ? OnnxType::uint8
                          : array.type == Type::integers ? OnnxType::int64
                          : array.type == Type::flags    ? OnnxType::flag
                                                         : OnnxType::float32;
    parts.push_back(graph.input(array.name, type, channels_first_extents(array)));
  }
  for (std::size_t i = 0; i < arrays.size(); ++i) {
    const std::string floats = arrays[i].type == Type::bytes ? add_bytes_to_floats(graph, parts[i])
                                                             : graph.cast(parts[i], OnnxType::float32);
    parts[i] = graph.reshape_to_batch(floats, {element_count(arrays[i].extents)});
  }
  return parts;
}

// Broadcasts values to the features' shape, from one for all, one per channel, or one per run of features.
OnnxTensor broadcast_to_features(const std::vector<float>& values, const OnnxShape& features) {
  if (values.size() == 1 || std::ssize(values) == features.front()) {
    OnnxShape shape(features.size(), 1);
    shape.front() = std::ssize(values);
    return onnx_tensor(values, shape);
  }
  std::vector<float> all;
  for (const float value : values)
    all.insert(all.end(), static_cast<std::size_t>(element_count(features)) / values.size(), value);
  return onnx_tensor(all, features);
}

}  // namespace

std::string add_inputs(OnnxGraph& graph, const DataDescription& data, bool as_floats) {
  const ExampleShape& shape = data.shape;
  if (shape.kind == FeatureKind::tokens) return graph.input("tokens", OnnxType::int64, shape.features);
  if (!as_floats && (shape.arrays.size() > 1 || (!shape.names.empty() && shape.kind == FeatureKind::reals))) {
    const auto parts = shape.arrays.size() > 1 ? add_array_inputs(graph, shape.arrays)
                                               : add_column_inputs(graph, shape.names, data);
    return graph.reshape_to_batch(graph.node("Concat", parts, {{"axis", std::int64_t{1}}}), shape.features);
  }
  if (!as_floats && shape.kind == FeatureKind::pixels)
    return add_bytes_to_floats(graph, graph.input("pixels", OnnxType::uint8, shape.features));
  if (const std::vector<double> offsets = offsets_per_feature(data); !offsets.empty())
    return add_offsets(graph, graph.input("features", OnnxType::float64, shape.features), offsets);
  return graph.input("features", OnnxType::float32, shape.features);
}

std::string add_preparation(OnnxGraph& graph, std::string features, const DataDescription& data) {
  const auto constant = [&](const char* name, const std::vector<float>& values) {
    return graph.constant(name, broadcast_to_features(values, data.shape.features));
  };
  if (!data.preparation.fill.empty())
    features = graph.node(
        "Where", {graph.node("IsNaN", {features}), constant("fill", data.preparation.fill), features});
  for (const FeatureScale& scale : data.preparation.scales) {
    features = graph.node("Sub", {features, constant("mean", scale.mean)});
    features = graph.node("Mul", {features, constant("factor", scale.inverse_deviation)});
  }
  return features;
}

}  // namespace gossamer
