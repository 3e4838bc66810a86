// Pictures in a folder for each class.
#include "datasets/pictures/pictures.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/system/input_memory.h"
#include "core/system/launcher.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/files/part_names.h"
#include "datasets/labelled_data.h"
#include "datasets/methods.h"
#include "datasets/pictures/picture_folders.h"
#include "datasets/pictures/picture_reader.h"

namespace gossamer {
namespace {

constexpr std::int64_t kMostListedClasses = 50;

PictureFolders require_picture_folders(const std::filesystem::path& place, const std::string& key) {
  if (std::error_code ignored; !std::filesystem::is_directory(place, ignored))
    throw FileError(place.string() + ": no such folder; " + key + " names one with a folder for each class");
  return find_picture_folders(place);
}

// Returns the class names: those of data.classes if it lists any, or else the folders' names.
std::vector<std::string> class_names(const Options& options, const PictureFolders& folders) {
  if (auto given = chosen_classes(options).names; !given.empty()) return given;
  std::vector<std::string> names;
  names.reserve(folders.train.size());
  for (const ClassFolder& one : folders.train) {
    names.push_back(one.folder.filename().string());
    if (names.back().contains(','))
      throw FileError(one.folder.string() + ": the name has a comma, which separates the names of classes");
  }
  return names;
}

// Returns a folder's class index. Falls back to plain_text(), since macOS encodes accents differently.
std::int32_t class_of_folder(const std::filesystem::path& folder, const std::vector<std::string>& names) {
  const std::string name = folder.filename().string();
  auto found = std::ranges::find(names, name);
  if (found == names.end()) found = std::ranges::find(names, plain_text(name), plain_text);
  if (found == names.end())
    throw FileError(folder.string() + ": no such class; expected one of " + joined(names));
  return static_cast<std::int32_t>(found - names.begin());
}

// Moves the file names out of `folders` into one labelled list.
LabelledFiles labelled_files(std::vector<ClassFolder>& folders, const std::vector<std::string>& names) {
  LabelledFiles all;
  for (ClassFolder& one : folders) {
    std::ranges::move(std::exchange(one.pictures, {}), std::back_inserter(all.files));
    all.labels.resize(all.files.size(), class_of_folder(one.folder, names));
  }
  return all;
}

// Returns the folder of a split's classes, which may lie in a further folder of the same name.
std::string classes_of_part(const std::filesystem::path& part) {
  std::error_code ignored;
  const std::filesystem::path inner = part / part.filename();
  return (std::filesystem::is_directory(inner, ignored) ? inner : part).string();
}

// Refuses two classes whose names differ only as seg_train and seg_test do, since they are parts of a split.
void refuse_splits_as_classes(const std::vector<ClassFolder>& classes) {
  constexpr std::string_view kTrain = "train";
  const auto name_of = [](const ClassFolder& one) { return in_lower_case(one.folder.filename().string()); };
  for (const ClassFolder& train : classes) {
    const std::size_t at = name_of(train).find(kTrain);
    if (at == std::string::npos) continue;
    for (const std::string_view word : kTestNames) {
      const auto test = std::ranges::find(classes, name_of(train).replace(at, kTrain.size(), word), name_of);
      if (test != classes.end())
        throw FileError(train.folder.string() + ": a part of a split, not a class; give data.path = " +
                        classes_of_part(train.folder) +
                        " and data.test_path = " + classes_of_part(test->folder));
    }
  }
}

// Warns of empty classes, and of a data.path that seems one level too high, which would give wrong classes.
void check_class_folders(const PictureFolders& folders) {
  const ClassFolder* nested = nullptr;
  bool has_direct = false;
  for (const ClassFolder& one : folders.train) {
    if (one.pictures.empty()) log_warning(one.folder.string() + ": a class without images");
    for (const std::string& file : one.pictures) {
      has_direct = has_direct || std::filesystem::path(file).parent_path() == one.folder;
      if (nested == nullptr) nested = &one;
    }
  }
  // Nested folders are expected in the layout train/CLASS/images.
  const bool are_classes =
      folders.train.size() > 1 && has_word(folders.train_place.filename().string(), "train");
  if (has_direct || nested == nullptr || are_classes) return;
  refuse_splits_as_classes(folders.train);
  log_warning(
      nested->folder.string() +
      " is taken for one class, with all its subfolders; if these are the classes, give data.path = " +
      nested->folder.string());
}

PictureReadOptions read_options_for_model(const ExampleShape& shape, const std::filesystem::path& place) {
  if (shape.kind != FeatureKind::pixels || shape.features.size() != 3 ||
      (shape.features[0] != 1 && shape.features[0] != 3))
    throw FileError(place.string() + ": the model was not trained on grey or colour images");
  return {static_cast<int>(shape.features[0]), static_cast<int>(shape.features[1]),
          static_cast<int>(shape.features[2]), true};
}

std::shared_ptr<const ExampleSet> read_test_pictures(PictureFolders& folders, const ExampleShape& shape,
                                                     const PictureReadOptions& chosen) {
  const bool has_part = !folders.test_place.empty();
  const std::filesystem::path& place = has_part ? folders.test_place : folders.train_place;
  PictureReadOptions extents = read_options_for_model(shape, place);
  extents.scales = chosen.scales;
  extents.scaler = chosen.scaler;
  extents.budget = chosen.budget;
  if (!folders.test_table.empty())
    log_info(place.string() + ": its labels are in " + folders.test_table.string());
  LabelledFiles test = labelled_files(has_part ? folders.test : folders.train, shape.class_names);
  if (test.files.empty())
    throw FileError(place.string() + ": no images; expected a folder for each class, with its images");
  return read_picture_files(std::move(test), extents, shape);
}

std::int64_t cache_bytes(const Options& options) {
  if (const double megabytes = options.real("data.pictures.cache_mb"); megabytes >= 0)
    return std::llround(megabytes * 1e6);
  return static_cast<std::int64_t>(memory_room().free / 4) / processes_on_this_host();
}

PictureReadOptions reading_options(const Options& options) {
  const auto size = static_cast<int>(options.integer("data.pictures.size"));
  const std::string& channels = options.text("data.pictures.channels");
  return {channels == "auto" ? 0 : std::stoi(channels),
          size,
          size,
          size > 0,
          chosen_scaler(options),
          std::make_shared<CacheBudget>(cache_bytes(options)),
          std::make_shared<PassResults>(options)};
}

// Reads the test pictures; null if there are none.
std::shared_ptr<const ExampleSet> test_pictures(const Options& options, PictureFolders& folders,
                                                const ExampleShape& shape, const PictureReadOptions& chosen) {
  const std::string& path = options.text("data.test_path");
  if (path.empty()) return folders.test_place.empty() ? nullptr : read_test_pictures(folders, shape, chosen);
  PictureFolders others = require_picture_folders(path, "data.test_path");
  const std::filesystem::path& place = others.test_place.empty() ? others.train_place : others.test_place;
  const auto is_place = [&](const std::filesystem::path& folder) {
    std::error_code ignored;
    return std::filesystem::equivalent(place, folder, ignored);
  };
  if (is_place(folders.train_place) || std::ranges::any_of(folders.train, is_place, &ClassFolder::folder))
    throw ConfigError("data.test_path = " + path + ": its images are trained on; expected a folder outside " +
                      folders.train_place.string());
  if (!folders.test_place.empty() && !is_place(folders.test_place))
    warn_of_skipped_files({folders.test_place});
  warn_of_skipped_files(others.left_out);
  return read_test_pictures(others, shape, chosen);
}

}  // namespace

std::unique_ptr<FederatedData> make_pictures(const Options& options) {
  PictureFolders folders = require_picture_folders(data_path(options, "pictures"), "data.path = DIR");
  warn_of_skipped_files(folders.left_out);
  ExampleShape shape;
  shape.class_names = class_names(options, folders);
  shape.classes = std::max<std::int64_t>(2, std::ssize(shape.class_names));
  shape.crop = options.real("data.pictures.crop");
  std::size_t count = 0;
  for (const ClassFolder& one : folders.train) count += one.pictures.size();
  if (count < 2)
    throw FileError(folders.train_place.string() + ": " + (count == 0 ? "no images" : "one image") +
                    "; expected a folder for each class, with its images");
  check_class_folders(folders);
  LabelledFiles train = labelled_files(folders.train, shape.class_names);
  const PictureReadOptions reading = reading_options(options);
  auto examples = read_picture_files({std::move(train.files), train.labels}, reading, shape);
  shape = examples->shape();
  log_info(folders.train_place.string() + ": " + std::to_string(count) + " images of " +
           std::to_string(shape.features[2]) + " x " + std::to_string(shape.features[1]) + " pixels in " +
           (shape.features[0] == 1 ? "grey, " : "colour, ") + std::to_string(shape.class_names.size()) +
           " classes" + (shape.classes <= kMostListedClasses ? ": " + joined(shape.class_names) : ""));
  return divide_labelled(options, "pictures", {.set = std::move(examples), .labels = std::move(train.labels)},
                         test_pictures(options, folders, shape, reading));
}

NamedPictures read_named_pictures(const ExampleShape& shape, const std::filesystem::path& place) {
  const PictureReadOptions extents = read_options_for_model(shape, place);
  std::error_code ignored;
  const bool is_folder = std::filesystem::is_directory(place, ignored);
  const PictureList list = is_folder ? list_pictures(place) : PictureList{{place.string()}, {}};
  warn_of_skipped_files(list.left_out);
  if (list.pictures.empty()) throw FileError(place.string() + ": no images");
  NamedPictures named;
  named.files.reserve(list.pictures.size());
  named.examples =
      read_picture_files({list.pictures, std::vector<std::int32_t>(list.pictures.size())}, extents, shape);
  for (const std::filesystem::path file : list.pictures)
    named.files.push_back((is_folder ? file.lexically_relative(place) : file.filename()).string());
  return named;
}

std::shared_ptr<const ExampleSet> read_labelled_pictures(const ExampleShape& shape,
                                                         const std::filesystem::path& place) {
  PictureFolders folders = require_picture_folders(place, "--input");
  warn_of_skipped_files(folders.left_out);
  ExampleShape named = shape;
  // A model that was trained on arrays has no class names, so its folders are named by number.
  for (std::int64_t i = 0; shape.class_names.empty() && i < shape.classes; ++i)
    named.class_names.push_back(std::to_string(i));
  return read_test_pictures(folders, named, {.scales = true});
}

}  // namespace gossamer
