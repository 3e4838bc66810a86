#include "client/datasets/new_examples.h"

#include <utility>

#include "client/datasets/array_features.h"
#include "client/datasets/data_file.h"
#include "client/datasets/picture_formats/raster.h"
#include "client/datasets/pictures.h"
#include "core/error.h"
#include "core/input_memory.h"
#include "core/logging.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostNewArrayBytes = std::uint64_t{1} << 34U;

std::shared_ptr<const ExampleSet> read_new_array(const DataDescription& description,
                                                 const std::filesystem::path& file) {
  const ExampleShape& shape = description.shape;
  ArrayFeatures features = read_features({file.string(), read_data_file(file, kMostNewArrayBytes)},
                                         description.missing != MissingRule::refuse);
  if (features.shape.feature_count() != shape.feature_count() || features.shape.kind != shape.kind) {
    const auto said = [](const ExampleShape& what) {
      return std::to_string(what.feature_count()) +
             (what.kind == FeatureKind::pixels ? " bytes" : " numbers");
    };
    refuse_file(
        file.string(), 0,
        "examples of " + said(features.shape) + "; expected " + said(shape) + " as in the training data");
  }
  features.shape = shape;
  std::vector<std::int32_t> labels(static_cast<std::size_t>(features.examples));
  return make_examples(std::move(features), std::move(labels));
}

}  // namespace

NewExamples read_new_examples(const DataDescription& description, const std::filesystem::path& file) {
  if (description.shape.kind == FeatureKind::tokens)
    throw ConfigError(file.string() + ": the model continues text; expected one that tells classes");
  std::error_code ignored;
  const bool is_folder = std::filesystem::is_directory(file, ignored);
  const bool takes_pictures = description.shape.features.size() > 1;
  if (is_folder && !takes_pictures)
    throw FileError(file.string() +
                    ": a folder, but the model reads no pictures; expected a table or a .npy file");
  if (is_folder || (takes_pictures && is_picture_file(file))) {
    ExampleShape shape = description.shape;
    shape.kind = FeatureKind::pixels;  // a server without data cannot tell
    NamedPictures pictures = within_memory(file.string(), [&] { return read_named_pictures(shape, file); });
    return {std::move(pictures.examples), std::move(pictures.files)};
  }
  auto examples = within_memory(file.string(), [&] {
    return ending_of(file) == ".npy" ? read_new_array(description, file) : read_new_rows(description, file);
  });
  if (!description.preparation.fill.empty()) {
    if (const std::int64_t missing = count_missing(*examples).values; missing > 0)
      log_info(file.string() + ": " + std::to_string(missing) +
               " values are missing and replaced as in training");
  }
  return {std::move(examples)};
}

}  // namespace gossamer
