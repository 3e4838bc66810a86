#include "datasets/preparation/new_examples.h"

#include <algorithm>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/system/input_memory.h"
#include "core/text/text.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/files/data_file.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/pictures/picture_table.h"
#include "datasets/pictures/pictures.h"
#include "datasets/wrappers/mapped_examples.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostNewArrayBytes = std::uint64_t{1} << 34U;

std::vector<std::string> names_of_inputs(const ExampleShape& shape) {
  if (shape.arrays.empty()) return {"x"};
  std::vector<std::string> names;
  names.reserve(shape.arrays.size());
  for (const InputArray& array : shape.arrays) names.push_back(array.name);
  return names;
}

ArrayFeatures read_new_features(const DataDescription& description, const std::filesystem::path& file) {
  const bool may_miss = description.missing != MissingRule::refuse;
  const InputReading reading{may_miss, Offsets(description.offsets), description.shape.names};
  if (ending_of(file) == ".npy") {
    if (auto large = open_inputs({file}, {"x"}, reading)) return std::move(*large);
    return read_features({file.string(), read_data_file(file, kMostNewArrayBytes)}, reading);
  }
  ArrayFiles files(file);
  return read_inputs(files, names_of_inputs(description.shape), {"", "_test"}, reading);
}

std::shared_ptr<const ExampleSet> read_new_array(const DataDescription& description,
                                                 const std::filesystem::path& file) {
  const ExampleShape& shape = description.shape;
  ArrayFeatures features = read_new_features(description, file);
  // Equally many values in another shape would be scrambled; only a flat example is reshaped.
  const bool has_axes = shape.features.size() > 1 && features.shape.features.size() > 1;
  if ((shape.arrays.size() > 1 || (has_axes && !shape.arrays.empty())) &&
      !have_same_features(features.shape, shape))
    refuse_file(file.string(), 0,
                "examples of " + features_setting(features.shape) + " values; expected " +
                    features_setting(shape) + " of the same type as in the training data");
  if (features.shape.feature_count() != shape.feature_count() || features.shape.kind != shape.kind) {
    const auto said = [](const ExampleShape& what) {
      return std::to_string(what.feature_count()) +
             (what.kind == FeatureKind::pixels ? " bytes" : " numbers");
    };
    refuse_file(
        file.string(), 0,
        "examples of " + said(features.shape) + "; expected " + said(shape) + " as in the training data");
  }
  // Rereads the array in its stored order if a user-registered data set has declared its channels last.
  if (InputArray array = features.shape.arrays.front(); has_channels_last(array) &&
                                                        array.extents == shape.features &&
                                                        features.stored.empty() && ending_of(file) == ".npy")
    features.values = read_ordered({file.string(), read_data_file(file, kMostNewArrayBytes)}, array.extents);
  features.shape = shape;
  std::vector<std::int32_t> labels(static_cast<std::size_t>(features.examples));
  return make_examples(std::move(features), std::move(labels));
}

}  // namespace

NewExamples read_new_examples(const DataDescription& description, const std::filesystem::path& file) {
  if (description.shape.kind == FeatureKind::tokens)
    throw ConfigError(file.string() + ": the model continues text; expected one that tells classes");
  if (description.shape.has_label_array()) {
    DataDescription single = description;
    single.shape.labels = 1;
    single.shape.label_extents.clear();
    NewExamples found = read_new_examples(single, file);
    const auto width = static_cast<std::size_t>(description.shape.labels);
    const auto clear_labels = [width](std::size_t count, float*, std::int64_t* labels) {
      std::fill_n(labels, count * width, 0);
    };
    found.examples =
        std::make_shared<MappedExamples>(std::move(found.examples), clear_labels, description.shape);
    return found;
  }
  if (description.shape.arrays.size() > 1 && ending_of(file) != ".npz")
    throw FileError(file.string() + ": the model has several inputs; expected a .npz file with " +
                    joined(names_of_inputs(description.shape)));
  std::error_code ignored;
  const bool is_folder = std::filesystem::is_directory(file, ignored);
  const bool takes_pictures = description.shape.features.size() > 1;
  if (is_folder && !takes_pictures)
    throw FileError(file.string() +
                    ": a folder, but the model reads no images; expected a table or a .npy file");
  if (is_folder || (takes_pictures && (is_picture_file(file) || !find_picture_tables(file).train.empty()))) {
    ExampleShape shape = description.shape;
    shape.kind = FeatureKind::pixels;  // a description from a server without data lacks the kind
    NamedPictures pictures = within_memory(file.string(), [&] { return read_named_pictures(shape, file); });
    return {std::move(pictures.examples), std::move(pictures.files)};
  }
  auto examples = within_memory(file.string(), [&] {
    const bool is_array = ending_of(file) == ".npy" || ending_of(file) == ".npz";
    return is_array ? read_new_array(description, file) : read_new_rows(description, file);
  });
  if (!description.preparation.fill.empty()) {
    if (const std::int64_t missing = count_missing(*examples).values; missing > 0)
      log_info(file.string() + ": " + std::to_string(missing) +
               " values are missing and replaced as in training");
  }
  return {std::move(examples)};
}

}  // namespace gossamer
