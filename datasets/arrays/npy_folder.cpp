// Reads the arrays x_train, y_train, x_test and y_test (or similar names), and their owners, from separate
// files or one archive, or from one of these per site.
#include "datasets/arrays/npy_folder.h"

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
#include "datasets/splits/held_out.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

struct NpySplit {
  ArrayFeatures features;
  ArrayTargets targets;
  std::int32_t highest = 0;  // the largest label
  NumberRange target_range{};
  NumberedNames owners{};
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

std::vector<std::int32_t> read_targets(const Options& options, const ArrayFile& file, NpySplit& part) {
  const auto bytes = std::as_bytes(std::span(file.bytes));
  NpyArray array = parse_npy(file.file, bytes);
  if (options.text("data.target") == "class") return npy_labels(file.file, array, bytes);
  if (has_numbers(options) && array.shape.size() <= 2 && product_of(array.shape) == array.shape[0]) {
    array.subtracted = {Offsets(options.text("data.offsets")).of_target()};
    for (const NumberRange& range : npy_ranges(array, bytes.subspan(array.offset))) part.target_range = range;
    return npy_numbers(file.file, array, bytes);
  }
  std::vector<std::int64_t> extents;
  const std::vector<float> values = read_ordered(file, extents);
  set_target_extents(options, {extents.begin() + 1, extents.end()}, part.features.shape);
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
  const InputReading reading{missing_rule(options) != MissingRule::refuse,
                             Offsets(options.text("data.offsets"))};
  NpySplit part{read_inputs(arrays, names, suffixes, reading), {}};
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
  part.targets.labels = read_targets(options, y_file, part);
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

void report_arrays(const Options& options, const ArrayFiles& arrays, const ExampleShape& shape,
                   const std::string& suffix, const std::string& place) {
  std::vector<std::string> names = input_names(options), used{"classes", "client_train"};
  const std::string first = names.front();
  names.emplace_back("y");
  if (!suffix.empty()) used.push_back("client" + suffix);
  for (const std::string& name : names) {
    used.push_back(arrays.has(name + "_train") ? name + "_train" : name);
    if (!suffix.empty()) used.push_back(name + suffix);
  }
  warn_of_unused_data(arrays.names_except(used),
                      "the inputs are data.inputs = " + options.text("data.inputs") +
                          ", and the test examples " +
                          (suffix.empty() ? "are held out from them" : "are in " + first + suffix));
  for (const InputArray& array : shape.arrays) {
    if (has_channels_last(array))
      log_info(place + ": " + array.name + " is read as images of " + std::to_string(array.extents[0]) +
               " x " + std::to_string(array.extents[1]) + " pixels with the channels last");
  }
}

void read_owners(ArrayFiles& arrays, const std::string& suffix, NpySplit& part) {
  const auto file = arrays.find({"client" + suffix});
  if (!file) return;
  part.owners = npy_names(file->file, std::as_bytes(std::span(file->bytes)));
  part.owners.sort(/*by_value=*/true);
  if (std::ssize(part.owners.numbers) != part.features.examples)
    refuse_file(file->file, 0,
                std::to_string(part.owners.numbers.size()) + " numbers of clients for " +
                    std::to_string(part.features.examples) + " examples");
}

std::vector<std::string> read_class_names(ArrayFiles& arrays) {
  const auto file = arrays.find({"classes"});
  if (!file) return {};
  const NumberedNames classes = npy_names(file->file, std::as_bytes(std::span(file->bytes)));
  const auto is_invalid = [](const std::string& name) { return name.empty() || name.contains(','); };
  if (classes.names.size() < std::max<std::size_t>(2, classes.numbers.size()) ||
      std::ranges::any_of(classes.names, is_invalid))
    refuse_file(file->file, 0, "expected the names of the classes: at least two, distinct, without commas");
  return classes.names;
}

// The training and test examples of one place, or of each site.
struct NpySplits {
  std::vector<NpySplit> train, test;
  std::vector<std::string> class_names;
  std::shared_ptr<PassResults> passes;
};

// `site` is the owner of all its examples, unless it is empty.
void add_splits(const Options& options, const std::filesystem::path& place, const std::string& site,
                NpySplits& all) {
  ArrayFiles arrays(place, /*reads_whole=*/!site.empty());
  const bool is_current = options.integer("data.reader_version") > 2;
  NpySplit& train = all.train.emplace_back(read_npy_split(options, arrays, {"_train", ""}, *all.passes));
  const ExampleShape& first = all.train.front().features.shape;
  check_splits_match(place, "_train", first, train.features.shape);
  const std::string suffix = test_array_suffix(options, arrays, first.arrays.front().name);
  if (all.train.size() == 1) {
    report_arrays(options, arrays, first, suffix, place.string());
    if (is_current && options.text("data.target") == "class" && options.text("data.classes").empty())
      all.class_names = read_class_names(arrays);
  }
  if (site.empty()) {
    read_owners(arrays, "_train", train);
  } else {
    train.owners.add(site, static_cast<std::size_t>(train.features.examples));
  }
  if (suffix.empty()) return;
  NpySplit& test = all.test.emplace_back(read_npy_split(options, arrays, {suffix}, *all.passes));
  check_splits_match(place, suffix, first, test.features.shape);
  if (!site.empty()) {
    test.owners.add(site, static_cast<std::size_t>(test.features.examples));
  } else if (is_current) {
    read_owners(arrays, suffix, test);
  }
}

NpySplits read_splits(const Options& options, const std::filesystem::path& place) {
  NpySplits all{{}, {}, {}, std::make_shared<PassResults>(options)};
  const std::vector<std::filesystem::path> sites = array_sites(place);
  if (sites.empty()) add_splits(options, place, "", all);
  for (const std::filesystem::path& site : sites)
    add_splits(options, site, (is_directory(site) ? site.filename() : site.stem()).string(), all);
  return all;
}

ExampleShape joint_shape(const Options& options, const std::filesystem::path& place, const NpySplits& all) {
  std::int32_t highest = 0;
  for (const auto* parts : {&all.train, &all.test}) {
    for (const NpySplit& part : *parts) highest = std::max(highest, part.highest);
  }
  ExampleShape shape = (all.train.empty() ? all.test : all.train).front().features.shape;
  shape.classes = has_numbers(options) ? 1 : count_classes(options, place.string(), highest);
  if (all.class_names.empty()) return shape;
  if (highest >= std::ssize(all.class_names))
    throw FileError(place.string() + ": has the label " + std::to_string(highest) +
                    ", but its array classes has " + std::to_string(all.class_names.size()) + " names");
  shape.class_names = all.class_names;
  shape.classes = std::ssize(all.class_names);
  return shape;
}

LabelledExamples joined_examples(std::vector<NpySplit> parts, const ExampleShape& shape,
                                 const std::shared_ptr<PassResults>& passes) {
  LabelledExamples all;
  all.names_decide = false;
  std::vector<std::shared_ptr<const ExampleSet>> sets;
  for (NpySplit& part : parts) {
    if (!shape.has_label_array()) all.labels.append_range(part.targets.labels);
    for (const std::int32_t owner : part.owners.numbers)
      all.owners.push_back(owner + static_cast<std::int32_t>(all.owner_names.size()));
    all.owner_names.append_range(part.owners.names);
    part.features.shape = shape;
    sets.push_back(examples_of_split(std::move(part), passes));
  }
  if (!sets.empty())
    all.set = sets.size() == 1 ? sets[0] : std::make_shared<JoinedExamples>(shape, std::move(sets));
  return all;
}

void leave_out_unowned(LabelledExamples& examples) {
  std::vector<bool> stays;
  stays.reserve(examples.owner_names.size());
  for (const std::string& name : examples.owner_names) stays.push_back(name != "-1" && !name.empty());
  if (!std::ranges::contains(stays, false)) return;
  if (!std::ranges::contains(stays, true)) throw FileError("client_train: no example has a client");
  log_info("client_train: the examples whose client is -1 or empty are left out");
  keep_examples_of_owners(examples, stays);
}

}  // namespace

std::vector<std::filesystem::path> array_sites(const std::filesystem::path& place) {
  if (std::error_code ignored; !std::filesystem::is_directory(place, ignored)) return {};
  const auto has_targets = [](const std::filesystem::path& folder) {
    const ArrayFiles arrays(folder);
    return arrays.has("y_train") || arrays.has("y");
  };
  if (has_targets(place)) return {};
  const std::vector<std::filesystem::path> archives = ArrayFiles(place).archives();
  if (archives.empty()) return site_folders(place, has_targets);
  const auto is_part = [](const std::filesystem::path& file) { return is_part_name(file.stem().string()); };
  return std::ranges::any_of(archives, is_part) ? std::vector<std::filesystem::path>() : archives;
}

bool npy_has_owners(const std::filesystem::path& place) {
  try {
    return ArrayFiles(place).has("client_train");
  } catch (const FileError&) {
    return false;  // make_npy() reports the error
  }
}

LabelledExamples read_test_arrays(const Options& options, const std::filesystem::path& place) {
  NpySplits all{{}, {}, {}, std::make_shared<PassResults>()};
  ArrayFiles arrays(place);
  if (const std::string suffix = test_array_suffix(options, arrays, input_names(options).front());
      !suffix.empty()) {
    read_owners(arrays, suffix,
                all.test.emplace_back(read_npy_split(options, arrays, {suffix}, *all.passes)));
  } else {
    all = read_splits(options, place);
  }
  const ExampleShape shape = joint_shape(options, place, all);
  return joined_examples(std::move(all.test.empty() ? all.train : all.test), shape, all.passes);
}

std::unique_ptr<FederatedData> make_npy(const Options& options) {
  const std::filesystem::path place = data_path(options, "npy");
  NpySplits all = read_splits(options, place);
  const ExampleShape shape = joint_shape(options, place, all);
  if (all.test.empty())
    log_info("no " + shape.arrays.front().name + "_test.npy: data.test_fraction = " +
             options.raw("data.test_fraction") + " of the examples are held out for testing");
  std::vector<NumberRange> ranges;
  NumberRange target_range;
  for (const NpySplit& part : all.train) {
    join_ranges(ranges, part.features.ranges);
    target_range.add(part.target_range);
  }
  LabelledExamples train = joined_examples(std::move(all.train), shape, all.passes);
  if (options.text("data.partition") == "natural" && options.integer("data.reader_version") > 2)
    leave_out_unowned(train);
  return divide_among_owners(options, "npy", std::move(train),
                             joined_examples(std::move(all.test), shape, std::make_shared<PassResults>()),
                             {.needed_offsets = needed_offsets({}, ranges, target_range)});
}

}  // namespace gossamer
