#include "datasets/arrays/array_features.h"

#include <algorithm>
#include <functional>
#include <span>
#include <string>
#include <utility>

#include "core/system/input_memory.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/npy.h"
#include "datasets/arrays/stored_examples.h"
#include "datasets/files/data_file.h"

namespace gossamer {
namespace {

// Returns values that are stored with these `strides` in row-major order.
template <class T>
std::vector<T> to_row_major(std::span<const T> values, const std::vector<std::int64_t>& shape,
                            const std::vector<std::int64_t>& strides) {
  std::vector<T> ordered;
  ordered.reserve(values.size());
  std::vector<std::int64_t> index(shape.size(), 0);
  for (std::int64_t at = 0; ordered.size() < values.size();) {
    ordered.push_back(values[static_cast<std::size_t>(at)]);
    for (std::size_t axis = shape.size(); axis-- > 0;) {
      at += strides[axis];
      if (++index[axis] < shape[axis]) break;
      at -= shape[axis] * strides[axis];
      index[axis] = 0;
    }
  }
  return ordered;
}

InputArray::Type input_type_of(NpyType type) {
  if (type == NpyType::boolean) return InputArray::Type::flags;
  if (type == NpyType::uint8) return InputArray::Type::bytes;
  return has_floats(type) ? InputArray::Type::reals : InputArray::Type::integers;
}

// Describes an array as an input. It may have a single value per example only if there are other inputs.
InputArray describe_input(const std::string& file, const NpyArray& x, const std::string& name,
                          bool is_alone) {
  if (x.shape.size() < 2 && is_alone)
    refuse_file(file, 0, "one dimension; expected examples x features, or examples x channels x ...");
  return {name, {x.shape.begin() + 1, x.shape.end()}, input_type_of(x.type)};
}

std::vector<double> offsets_of(const NpyArray& x, const InputReading& reading) {
  return reading.offsets.of_columns(reading.columns,
                                    x.shape.size() == 2 ? static_cast<std::size_t>(x.shape[1]) : 0);
}

void check_example_count(const std::string& file, std::int64_t found, std::int64_t expected,
                         const std::string& first) {
  if (found != expected)
    refuse_file(
        file, 0,
        std::to_string(found) + " examples; expected " + std::to_string(expected) + " as in " + first);
}

ArrayFeatures read_input_array(ArrayFile file, const std::string& name, const InputReading& reading,
                               bool is_alone) {
  ArrayFeatures features;
  std::vector<std::uint8_t>& x_bytes = file.bytes;
  NpyArray x = parse_npy(file.file, std::as_bytes(std::span(x_bytes)));
  InputArray array = describe_input(file.file, x, name, is_alone);
  if (is_alone && x.shape.size() == 2) {
    x.subtracted = offsets_of(x, reading);
    features.ranges = npy_ranges(x, std::as_bytes(std::span(x_bytes)).subspan(x.offset));
  }
  std::vector<std::int64_t> strides = npy_strides(x);
  if (has_channels_last(array)) {
    std::rotate(x.shape.begin() + 1, x.shape.end() - 1, x.shape.end());
    std::rotate(strides.begin() + 1, strides.end() - 1, strides.end());
  }
  const bool ordered = std::ranges::is_sorted(strides, std::greater{});
  if (x.type == NpyType::uint8) {
    features.pixels = {std::move(x_bytes), x.offset};
    if (!ordered) features.pixels = {to_row_major(features.pixels.values(), x.shape, strides), 0};
  } else {
    features.shape.kind = FeatureKind::reals;
    features.values = npy_floats(file.file, x, std::as_bytes(std::span(x_bytes)), reading.may_miss);
    if (!ordered) features.values = to_row_major(std::span<const float>(features.values), x.shape, strides);
  }
  set_arrays({std::move(array)}, features.shape);
  features.examples = x.shape[0];
  return features;
}

ArrayFeatures concatenated_inputs(const std::vector<ArrayFeatures>& inputs) {
  ArrayFeatures all;
  all.examples = inputs.front().examples;
  all.shape.kind = FeatureKind::reals;
  std::vector<InputArray> arrays;
  arrays.reserve(inputs.size());
  for (const ArrayFeatures& input : inputs) arrays.push_back(input.shape.arrays.front());
  set_arrays(std::move(arrays), all.shape);
  const auto count = static_cast<std::size_t>(all.examples * all.shape.feature_count());
  require_memory("data.inputs as floats", count * sizeof(float));
  all.values.resize(count);
  float* next = all.values.data();
  for (std::size_t example = 0; std::cmp_less(example, all.examples); ++example) {
    for (const ArrayFeatures& input : inputs) {
      const auto width = static_cast<std::size_t>(input.shape.feature_count());
      if (input.shape.kind == FeatureKind::pixels) {
        pixels_to_floats(input.pixels.values().subspan(example * width, width), next);
      } else {
        std::ranges::copy(std::span(input.values).subspan(example * width, width), next);
      }
      next += width;
    }
  }
  return all;
}

}  // namespace

bool has_channels_last(const InputArray& array) {
  const auto is_channels = [](std::int64_t extent) { return extent == 1 || extent == 3 || extent == 4; };
  return array.extents.size() == 3 && is_channels(array.extents[2]) && !is_channels(array.extents[0]);
}

std::vector<std::int64_t> channels_first_extents(const InputArray& array) {
  std::vector<std::int64_t> extents = array.extents;
  if (has_channels_last(array)) std::rotate(extents.begin(), extents.end() - 1, extents.end());
  if (extents.size() == 2) extents.insert(extents.begin(), 1);
  return extents;
}

void set_arrays(std::vector<InputArray> arrays, ExampleShape& shape) {
  shape.arrays = std::move(arrays);
  shape.features = channels_first_extents(shape.arrays.front());
  if (shape.arrays.size() == 1) return;
  shape.features = {0};
  for (const InputArray& array : shape.arrays) shape.features[0] += product_of(array.extents);
}

ArrayFeatures read_features(ArrayFile file, const InputReading& reading) {
  return read_input_array(std::move(file), "x", reading, true);
}

std::optional<ArrayFeatures> open_inputs(const std::vector<std::filesystem::path>& files,
                                         const std::vector<std::string>& names, const InputReading& reading) {
  ArrayFeatures features;
  std::uint64_t bytes = 0;
  for (const std::filesystem::path& file : files) {
    const auto stored = StoredArray::open(file);
    if (!stored) return std::nullopt;
    bytes += stored->bytes();
    if (files.size() == 1 && bytes >= kLargeSetBytes)
      features.ranges = stored->subtract(offsets_of(stored->array(), reading));
    features.stored.push_back(stored);
  }
  if (bytes < kLargeSetBytes) return std::nullopt;
  features.examples = features.stored.front()->array().shape[0];
  features.may_miss = reading.may_miss;
  std::vector<InputArray> arrays;
  for (const auto& stored : features.stored) {
    check_example_count(stored->name(), stored->array().shape[0], features.examples, names.front());
    arrays.push_back(
        describe_input(stored->name(), stored->array(), names[arrays.size()], names.size() == 1));
  }
  if (arrays.size() > 1 || arrays[0].type != InputArray::Type::bytes)
    features.shape.kind = FeatureKind::reals;
  set_arrays(std::move(arrays), features.shape);
  return features;
}

ArrayFeatures read_inputs(ArrayFiles& files, const std::vector<std::string>& names,
                          const std::vector<std::string>& suffixes, const InputReading& reading) {
  const auto spellings_of = [&](const std::string& name) {
    return std::vector{name + suffixes.front(), name + suffixes.back()};
  };
  std::vector<std::filesystem::path> paths;
  paths.reserve(names.size());
  for (const std::string& name : names) paths.push_back(files.path_of(spellings_of(name)));
  if (auto large = open_inputs(paths, names, reading)) return std::move(*large);
  std::vector<ArrayFeatures> inputs;
  for (const std::string& name : names) {
    ArrayFile file = files.get(spellings_of(name));
    const std::string place = file.file;
    inputs.push_back(read_input_array(std::move(file), name, reading, names.size() == 1));
    check_example_count(place, inputs.back().examples, inputs.front().examples, names.front());
  }
  return inputs.size() == 1 ? std::move(inputs.front()) : concatenated_inputs(inputs);
}

bool have_same_features(const ExampleShape& one, const ExampleShape& other) {
  if (one.features != other.features) return false;
  if (one.arrays.size() < 2 && other.arrays.size() < 2) return true;
  return std::ranges::equal(one.arrays, other.arrays, [](const InputArray& a, const InputArray& b) {
    // Two types match if both or neither are bytes, since only bytes are divided by 255.
    return (a.type == InputArray::Type::bytes) == (b.type == InputArray::Type::bytes) &&
           channels_first_extents(a) == channels_first_extents(b);
  });
}

std::vector<float> read_ordered(const ArrayFile& file, std::vector<std::int64_t>& extents) {
  const auto bytes = std::as_bytes(std::span(file.bytes));
  const NpyArray array = parse_npy(file.file, bytes);
  extents = array.shape;
  std::vector<float> values = npy_floats(file.file, array, bytes);
  if (array.fortran_order) values = to_row_major(std::span<const float>(values), extents, npy_strides(array));
  return values;
}

std::shared_ptr<const ExampleSet> make_examples(ArrayFeatures features, std::vector<std::int32_t> labels) {
  if (!features.stored.empty())
    return make_stored_examples(std::move(features), {std::move(labels)}, std::make_shared<PassResults>());
  if (features.shape.kind == FeatureKind::pixels) {
    return std::make_shared<const PixelExamples>(std::move(features.shape), std::move(features.pixels),
                                                 std::move(labels));
  }
  return std::make_shared<const RealExamples>(std::move(features.shape), std::move(features.values),
                                              std::move(labels));
}

}  // namespace gossamer
