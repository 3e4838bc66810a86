#include "datasets/arrays/array_options.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <numeric>
#include <span>
#include <sstream>
#include <utility>

#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"
#include "datasets/data_options.h"

namespace gossamer {

std::vector<std::string> input_names(const Options& options) {
  constexpr std::size_t kMostInputs = 8;
  std::vector<std::string> names;
  for (std::string name : split(in_lower_case(options.text("data.inputs")))) {
    name.erase(name.find_last_not_of(' ') + 1);
    name.erase(0, name.find_first_not_of(' '));
    if (name.empty() || name == "y" || names.size() == kMostInputs || std::ranges::contains(names, name))
      throw ConfigError("data.inputs = " + options.text("data.inputs") + ": expected 1 to " +
                        std::to_string(kMostInputs) +
                        " different names with commas between them; y is the target");
    names.push_back(std::move(name));
  }
  return names;
}

void check_array_options(const Options& options) {
  const std::string& dataset = options.text("data.dataset");
  const std::string target = "data.target = " + options.text("data.target");
  if (options.changed("data.inputs") && dataset != "npy" && !is_added(options, "data.dataset"))
    throw ConfigError("data.inputs = " + options.text("data.inputs") +
                      ": only used with data.dataset = npy, but data.dataset = " + dataset);
  if (!has_class_arrays(options)) {
    if (options.changed("data.ignore_index"))
      throw ConfigError("data.ignore_index = " + options.raw("data.ignore_index") +
                        ": only used with data.target = classes or multi_label, but " + target);
    return;
  }
  if (dataset != "npy" && !is_added(options, "data.dataset"))
    throw ConfigError(target + ": data.dataset = " + dataset + " has no arrays of labels; use npy");
  if (options.text("data.target") != "multi_label") return;
  if (const std::string& classes = options.text("data.classes"); !classes.empty() && classes != "2")
    throw ConfigError("data.classes = " + classes + ": with " + target +
                      " each label is 0 or 1; leave it out");
  if (const std::int64_t ignored = options.integer("data.ignore_index"); ignored == 0 || ignored == 1)
    throw ConfigError("data.ignore_index = " + options.raw("data.ignore_index") + ": with " + target +
                      " that is an answer; expected another number, such as -1");
}

std::vector<std::int64_t> parse_extents(const Options& options, const std::string& key,
                                        const std::string& text) {
  constexpr std::int64_t kMostValues = std::int64_t{1} << 31U;
  std::vector<std::int64_t> extents;
  for (const std::string& word : split(text)) {
    std::int64_t extent = 0;
    const auto [end, status] = std::from_chars(word.data(), word.data() + word.size(), extent);
    if (status != std::errc{} || end != word.data() + word.size() || extent < 1 ||
        extent > kMostValues / product_of(extents))
      throw ConfigError(key + " = " + options.text(key) + ": expected a number, or " +
                        (key == "data.features" ? "channels,height,width" : "height,width"));
    extents.push_back(extent);
  }
  return extents;
}

std::string listed_extents(const std::vector<std::int64_t>& extents) {
  std::string text;
  for (const std::int64_t extent : extents) text += (text.empty() ? "" : ",") + std::to_string(extent);
  return text;
}

std::string shown_extents(const std::vector<std::int64_t>& extents) {
  return '[' + joined(split(listed_extents(extents))) + ']';
}

std::int64_t product_of(const std::vector<std::int64_t>& extents) {
  return std::accumulate(extents.begin(), extents.end(), std::int64_t{1}, std::multiplies{});
}

std::string features_setting(const ExampleShape& shape) {
  if (shape.arrays.empty()) return listed_extents(shape.features);
  std::vector<std::string> parts;
  parts.reserve(shape.arrays.size());
  for (const InputArray& array : shape.arrays) {
    parts.push_back(array.extents.empty() ? "scalar" : listed_extents(array.extents));
    if (array.type != InputArray::Type::reals && array.type != InputArray::Type::unknown)
      parts.back().append(":").append(kArrayTypeNames.at(static_cast<std::size_t>(array.type)));
  }
  return joined(parts, "+");
}

std::vector<InputArray> input_arrays_from_settings(const Options& options) {
  const std::vector<std::string> names = input_names(options);
  const std::string& text = options.text("data.features");
  const auto refusal = [&] {
    return ConfigError("data.features = " + text +
                       ": expected the extents of each of data.inputs = " + options.text("data.inputs") +
                       ", joined by +, with :bytes, :integers or :flags behind those that have no floats");
  };
  if (std::cmp_not_equal(std::ranges::count(text, '+') + 1, names.size())) throw refusal();
  std::vector<InputArray> arrays;
  std::istringstream parts(text);
  for (const std::string& name : names) {
    std::string part;
    std::getline(parts, part, '+');
    std::erase(part, ' ');
    InputArray array{name, {}, names.size() == 1 ? InputArray::Type::unknown : InputArray::Type::reals};
    if (const std::size_t colon = part.find(':'); colon != std::string::npos) {
      const auto known = std::span(kArrayTypeNames).first(kArrayTypeNames.size() - 1);
      const auto type = std::ranges::find(known, part.substr(colon + 1));
      if (type == known.end()) throw refusal();
      array.type = static_cast<InputArray::Type>(type - known.begin());
      part.resize(colon);
    }
    if (part != "scalar" || names.size() == 1) array.extents = parse_extents(options, "data.features", part);
    arrays.push_back(std::move(array));
  }
  return arrays;
}

void set_target_extents(const Options& options, std::vector<std::int64_t> extents, ExampleShape& shape) {
  shape.labels = product_of(extents);
  if (shape.labels == 1 && has_class_arrays(options))
    throw ConfigError("data.target = " + options.text("data.target") +
                      ": an example has a single label; use data.target = class");
  if (shape.labels > 1) shape.label_extents = std::move(extents);
  shape.is_multi_label = options.text("data.target") == "multi_label";
}

}  // namespace gossamer
