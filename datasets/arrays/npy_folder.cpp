// Reads the arrays x_train, y_train, x_test and y_test (or similar names), and optionally client_train, from
// separate files or one archive.
#include <algorithm>
#include <bit>
#include <cmath>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/parsing.h"
#include "core/text/text.h"
#include "datasets/arrays/array_features.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/npy.h"
#include "datasets/arrays/stored_examples.h"
#include "datasets/data_options.h"
#include "datasets/example_sets.h"
#include "datasets/files/data_file.h"
#include "datasets/files/part_names.h"
#include "datasets/labelled_data.h"
#include "datasets/methods.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

struct NpySplit {
  ArrayFeatures features;
  ArrayTargets targets;
  std::int32_t highest = 0;  // the largest label
};

std::vector<std::int32_t> values_to_labels(const Options& options, const std::string& file,
                                           std::span<const float> values) {
  if (has_numbers(options)) {
    std::vector<std::int32_t> bits(values.size());
    std::ranges::transform(values, bits.begin(),
                           [](float value) { return std::bit_cast<std::int32_t>(value); });
    return bits;
  }
  const bool is_multi_label = options.text("data.target") == "multi_label";
  const auto ignored = static_cast<float>(options.integer("data.ignore_index"));
  const std::int32_t most = is_multi_label ? 1 : kLargestExactInteger - 1;
  // Segmentation masks that were images label classes by grey values, such as data.classes = 0,255.
  std::map<float, float> shades;
  const std::vector<std::string> names = chosen_classes(options).names;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::optional<float> shade = parse_number<float>(names[i]);
    if (shade && *shade >= static_cast<float>(names.size()) && *shade != ignored)
      shades[*shade] = static_cast<float>(i);
  }
  std::vector<std::int32_t> labels;
  labels.reserve(values.size());
  for (float value : values) {
    if (const auto shade = shades.find(value); shade != shades.end()) value = shade->second;
    if (value != ignored && (value < 0 || value > static_cast<float>(most) || value != std::floor(value)))
      refuse_file(file, 0,
                  "label " + shortest_float(value) + "; data.target = " + options.text("data.target") +
                      " expects " +
                      (is_multi_label ? "0, 1" : "a whole number from 0 to " + std::to_string(most)) +
                      " or data.ignore_index = " + options.raw("data.ignore_index"));
    labels.push_back(value == ignored ? kIgnoredLabel : static_cast<std::int32_t>(value));
  }
  return labels;
}

std::vector<std::int32_t> read_targets(const Options& options, const ArrayFile& file, ExampleShape& shape) {
  if (options.text("data.target") == "class") {
    const auto bytes = std::as_bytes(std::span(file.bytes));
    return npy_labels(file.file, parse_npy(file.file, bytes), bytes);
  }
  std::vector<std::int64_t> extents;
  const std::vector<float> values = read_ordered(file, extents);
  set_target_extents(options, {extents.begin() + 1, extents.end()}, shape);
  return values_to_labels(options, file.file, values);
}

// Opens array-valued targets for reading on demand. Scans them only if the number of classes is unknown.
void open_targets(const Options& options, const std::shared_ptr<const StoredArray>& y, PassResults& passes,
                  NpySplit& part) {
  const std::vector<std::int64_t>& extents = y->array().shape;
  set_target_extents(options, {extents.begin() + 1, extents.end()}, part.features.shape);
  part.targets = {{}, y, std::bind_front(values_to_labels, options, y->name())};
  if (options.text("data.target") != "classes" || chosen_classes(options).count > 0) return;
  const float largest = y->largest(passes, static_cast<float>(options.integer("data.ignore_index")));
  part.highest = largest < 0 ? kIgnoredLabel : part.targets.to_labels({&largest, 1}).front();
}

// Reads the training or test arrays, whose names end with one of `suffixes`.
NpySplit read_npy_split(const Options& options, ArrayFiles& arrays, const std::vector<std::string>& suffixes,
                        PassResults& passes) {
  const std::vector<std::string> names = input_names(options),
                                 y_names{"y" + suffixes.front(), "y" + suffixes.back()};
  NpySplit part{read_inputs(arrays, names, suffixes, missing_rule(options) != MissingRule::refuse), {}};
  const auto check = [&](const std::string& file, std::int64_t labelled) {
    if (has_class_arrays(options) && part.highest == kIgnoredLabel)
      refuse_file(file, 0, "all labels are data.ignore_index = " + options.raw("data.ignore_index"));
    if (labelled != part.features.examples)
      refuse_file(file, 0,
                  std::to_string(labelled) + " labels for the " + std::to_string(part.features.examples) +
                      " examples of " + names.front() + suffixes.front() + ".npy");
  };
  const bool may_stay = !part.features.stored.empty() && options.text("data.target") != "class";
  const auto y = may_stay ? StoredArray::open(arrays.path_of(y_names)) : nullptr;
  if (y && product_of(y->array().shape) > y->array().shape[0]) {
    open_targets(options, y, passes, part);
    check(y->name(), y->array().shape[0]);
    return part;
  }
  const ArrayFile y_file = arrays.get(y_names);
  part.targets.labels = read_targets(options, y_file, part.features.shape);
  part.highest = std::ranges::max(part.targets.labels);
  check(y_file.file, std::ssize(part.targets.labels) / part.features.shape.labels);
  return part;
}

std::shared_ptr<const ExampleSet> examples_of_split(NpySplit part, std::shared_ptr<PassResults> passes) {
  if (part.features.stored.empty())
    return make_examples(std::move(part.features), std::move(part.targets.labels));
  return make_stored_examples(std::move(part.features), std::move(part.targets), std::move(passes));
}

void check_splits_match(const std::filesystem::path& place, const std::string& suffix,
                        const ExampleShape& train, const ExampleShape& test) {
  const std::string& name = train.arrays.front().name;
  if (!have_same_features(train, test) || train.kind != test.kind)
    refuse_file((place / (name + suffix + ".npy")).string(), 0,
                "examples of another shape or kind than in " + name + "_train.npy" +
                    (train.arrays.size() > 1 ? ", here or in a further array of data.inputs" : ""));
  if (train.label_extents != test.label_extents)
    refuse_file((place / ("y" + suffix + ".npy")).string(), 0,
                "targets of another shape than in y_train.npy");
}

// Returns the test arrays' suffix, such as "_val", or "". Test inputs without targets are the last choice, so
// that reading them reports the missing targets.
std::string test_array_suffix(const Options& options, const ArrayFiles& arrays, const std::string& input) {
  const bool only_test = options.integer("data.reader_version") == 1 || options.changed("data.test_fraction");
  for (const std::string_view name : std::span(kTestNames).first(only_test ? 1 : kTestNames.size())) {
    std::string suffix = '_' + std::string(name);
    if (arrays.has(input + suffix) && arrays.has('y' + suffix)) return suffix;
  }
  return arrays.has(input + "_test") ? "_test" : "";
}

void warn_of_unused_arrays(const Options& options, const ArrayFiles& arrays, const std::string& suffix) {
  std::vector<std::string> unused = arrays.names(), used = input_names(options);
  const std::string first = used.front();
  used.emplace_back("y");
  std::erase(unused, kNpyOwners);
  for (const std::string& name : used) {
    std::erase(unused, arrays.has(name + "_train") ? name + "_train" : name);
    if (!suffix.empty()) std::erase(unused, name + suffix);
  }
  warn_of_unused_data(unused, "the inputs are data.inputs = " + options.text("data.inputs") +
                                  ", and the test examples " +
                                  (suffix.empty() ? "are held out from them" : "are in " + first + suffix));
}

std::vector<std::int32_t> read_owner_ids(const ArrayFile& file, std::size_t examples) {
  const auto bytes = std::as_bytes(std::span(file.bytes));
  auto owners = npy_owners(file.file, parse_npy(file.file, bytes), bytes);
  if (owners.size() != examples)
    refuse_file(file.file, 0,
                std::to_string(owners.size()) + " numbers of clients for " + std::to_string(examples) +
                    " training examples");
  return owners;
}

}  // namespace

bool npy_has_owners(const std::filesystem::path& place) {
  try {
    return ArrayFiles(place).has(std::string(kNpyOwners));
  } catch (const FileError&) {
    return false;  // make_npy() reports the error
  }
}

std::unique_ptr<FederatedData> make_npy(const Options& options) {
  const std::filesystem::path place = data_path(options, "npy");
  ArrayFiles arrays(place);
  const auto passes = std::make_shared<PassResults>(options);
  NpySplit train = read_npy_split(options, arrays, {"_train", ""}, *passes);
  ExampleShape& shape = train.features.shape;
  LabelledExamples examples;
  if (const auto file = arrays.find({std::string(kNpyOwners)}))
    examples.owners = read_owner_ids(*file, static_cast<std::size_t>(train.features.examples));
  std::int32_t highest = train.highest;
  std::optional<NpySplit> test;
  const std::string first = shape.arrays.front().name, suffix = test_array_suffix(options, arrays, first);
  warn_of_unused_arrays(options, arrays, suffix);
  if (!suffix.empty()) {
    test = read_npy_split(options, arrays, {suffix}, *passes);
    check_splits_match(place, suffix, shape, test->features.shape);
    highest = std::max(highest, test->highest);
  } else {
    log_info("no " + first + "_test.npy: data.test_fraction = " + options.raw("data.test_fraction") +
             " of the examples are held out for testing");
  }
  shape.classes = has_numbers(options) ? 1 : count_classes(options, place.string(), highest);
  std::shared_ptr<const ExampleSet> test_examples;
  if (test) {
    test->features.shape = shape;
    test_examples = examples_of_split(std::move(*test), std::make_shared<PassResults>());
  }
  if (!shape.has_label_array()) examples.labels = train.targets.labels;
  examples.set = examples_of_split(std::move(train), passes);
  return divide_labelled(options, "npy", std::move(examples), test_examples);
}

}  // namespace gossamer
