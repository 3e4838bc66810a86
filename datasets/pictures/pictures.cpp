#include "datasets/pictures/pictures.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/system/input_memory.h"
#include "core/system/launcher.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/labelled_data.h"
#include "datasets/methods.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/pictures/picture_folders.h"
#include "datasets/pictures/picture_reader.h"
#include "datasets/pictures/picture_set.h"

namespace gossamer {
namespace {

constexpr std::int64_t kMostListedClasses = 50;

// Returns the class names: those of data.classes if it lists any, or else the data's. A table's class numbers
// are kept, as a module expects them.
std::vector<std::string> class_names(const Options& options, const PictureSet& set) {
  const Classes given = chosen_classes(options);
  if (!given.names.empty()) return given.names;
  const std::vector<std::string>& names = set.train.classes.names;
  for (const std::string& name : names) {
    if (name.contains(','))
      throw FileError((set.train.place / name).string() +
                      ": the name has a comma, which separates the names of classes");
  }
  const auto is_number = [](const std::string& name) {
    return parse_number<std::uint16_t>(name).has_value();
  };
  if (set.label.empty() || names.empty() || !std::ranges::all_of(names, is_number)) return names;
  std::vector<std::string> numbers;
  for (std::int64_t i = 0, end = count_classes(options, set.train.place.string(), std::stoi(names.back()));
       i < end; ++i)
    numbers.push_back(std::to_string(i));
  return numbers;
}

// Returns each picture's class index. Falls back to plain_text(), since macOS encodes accents differently.
std::vector<std::int32_t> labels_of_part(const PicturePart& part, const std::vector<std::string>& names) {
  std::vector<std::int32_t> indices;
  for (const std::string& name : part.classes.names) {
    auto found = std::ranges::find(names, name);
    if (found == names.end()) found = std::ranges::find(names, plain_text(name), plain_text);
    if (found == names.end())
      throw FileError((part.place / name).string() + ": no such class; expected one of " + joined(names));
    indices.push_back(static_cast<std::int32_t>(found - names.begin()));
  }
  std::vector<std::int32_t> labels = part.classes.numbers;
  for (std::int32_t& label : labels) label = indices[static_cast<std::size_t>(label)];
  return labels;
}

LabelledExamples read_part(PicturePart part, std::int64_t rows, const PictureReadOptions& reading,
                           const ExampleShape& shape) {
  std::vector<std::int32_t> labels = labels_of_part(part, shape.class_names);
  return {read_picture_files({std::move(part.files), labels}, reading, shape),
          std::move(labels),
          std::move(part.owners.numbers),
          std::move(part.owners.names),
          true,
          std::move(part.places),
          rows};
}

PictureReadOptions read_options_for_model(const ExampleShape& shape, const std::filesystem::path& place) {
  if (shape.kind != FeatureKind::pixels || shape.features.size() != 3 ||
      (shape.features[0] != 1 && shape.features[0] != 3))
    throw FileError(place.string() + ": the model was not trained on grey or colour images");
  return {static_cast<int>(shape.features[0]), static_cast<int>(shape.features[1]),
          static_cast<int>(shape.features[2]), true};
}

// Reads the test pictures of `set`, or all if it has no such part.
LabelledExamples read_test_pictures(PictureSet& set, const ExampleShape& shape,
                                    const PictureReadOptions& chosen) {
  PicturePart& part = set.test.place.empty() ? set.train : set.test;
  PictureReadOptions extents = read_options_for_model(shape, part.place);
  extents.scales = chosen.scales;
  extents.scaler = chosen.scaler;
  extents.budget = chosen.budget;
  if (!set.test_table.empty())
    log_info(part.place.string() + ": its labels are in " + set.test_table.string());
  if (part.files.empty())
    throw FileError(part.place.string() + ": no images; expected a folder for each class, with its images");
  return read_part(std::move(part), set.rows, extents, shape);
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

// Reads the test pictures; without a set if there are none.
LabelledExamples test_pictures(const Options& options, PictureSet& set, const ExampleShape& shape,
                               const PictureReadOptions& chosen) {
  const std::string& path = options.text("data.test_path");
  if (path.empty())
    return set.test.place.empty() ? LabelledExamples() : read_test_pictures(set, shape, chosen);
  PictureLayout layout = picture_layout(options);
  layout.classes = shape.class_names;
  layout.label = set.label;
  layout.is_test = true;
  PictureSet others = find_picture_set(path, "data.test_path", layout);
  const std::filesystem::path& place = (others.test.place.empty() ? others.train : others.test).place;
  const auto is_place = [&](const std::filesystem::path& folder) {
    std::error_code ignored;
    return std::filesystem::equivalent(place, folder, ignored);
  };
  const auto is_class = [&](const std::string& name) { return is_place(set.train.place / name); };
  if (is_place(set.train.place) || std::ranges::any_of(shape.class_names, is_class))
    throw ConfigError("data.test_path = " + path + ": its images are trained on; expected a folder outside " +
                      set.train.place.string());
  if (!set.test.place.empty() && !is_place(set.test.place)) warn_of_skipped_files({set.test.place});
  warn_of_skipped_files(others.left_out);
  return read_test_pictures(others, shape, chosen);
}

}  // namespace

std::unique_ptr<FederatedData> make_pictures(const Options& options) {
  PictureSet set =
      find_picture_set(data_path(options, "pictures"), "data.path = DIR", picture_layout(options));
  warn_of_skipped_files(set.left_out);
  ExampleShape shape;
  shape.class_names = class_names(options, set);
  shape.classes = std::max<std::int64_t>(2, std::ssize(shape.class_names));
  shape.crop = options.real("data.pictures.crop");
  const std::filesystem::path place = set.train.place;
  const std::size_t count = set.train.files.size();
  if (count < 2)
    throw FileError(place.string() + ": " + (count == 0 ? "no images" : "one image") +
                    "; expected a folder for each class, with its images");
  for (const std::string& warning : set.warnings) log_warning(warning);
  if (!set.doubt.empty()) log_warning(set.doubt);
  const PictureReadOptions reading = reading_options(options);
  LabelledExamples train = read_part(std::exchange(set.train, {place, {}, {}, {}}), set.rows, reading, shape);
  shape = train.set->shape();
  log_info(place.string() + ": " + std::to_string(count) + " images of " + std::to_string(shape.features[2]) +
           " x " + std::to_string(shape.features[1]) + " pixels in " +
           (shape.features[0] == 1 ? "grey, " : "colour, ") +
           (train.owners.empty() ? "" : std::to_string(train.owner_names.size()) + " sites, ") +
           std::to_string(shape.class_names.size()) + " classes" +
           (set.label.empty() ? "" : " from column " + set.label) +
           (shape.classes <= kMostListedClasses ? ": " + joined(shape.class_names) : ""));
  return divide_among_owners(options, "pictures", std::move(train),
                             test_pictures(options, set, shape, reading));
}

NamedPictures read_named_pictures(const ExampleShape& shape, const std::filesystem::path& place) {
  const PictureReadOptions extents = read_options_for_model(shape, place);
  std::error_code ignored;
  const bool is_folder = std::filesystem::is_directory(place, ignored);
  const bool is_table = !is_folder && !is_picture_file(place);
  const PictureList list =
      is_folder ? list_pictures(place)
                : PictureList{is_table ? pictures_listed_in(place) : std::vector{place.string()}, {}};
  warn_of_skipped_files(list.left_out);
  if (list.pictures.empty()) throw FileError(place.string() + ": no images");
  NamedPictures named;
  named.files.reserve(list.pictures.size());
  named.examples =
      read_picture_files({list.pictures, std::vector<std::int32_t>(list.pictures.size())}, extents, shape);
  for (const std::filesystem::path file : list.pictures)
    named.files.push_back((is_folder  ? file.lexically_relative(place)
                           : is_table ? file.lexically_normal()
                                      : file.filename())
                              .string());
  return named;
}

LabelledExamples read_labelled_pictures(const ExampleShape& shape, const std::filesystem::path& place,
                                        const Options& given) {
  ExampleShape named = shape;
  // A model that was trained on arrays has no class names, so its folders are named by number.
  for (std::int64_t i = 0; shape.class_names.empty() && i < shape.classes; ++i)
    named.class_names.push_back(std::to_string(i));
  PictureLayout layout = picture_layout(given);
  layout.classes = named.class_names;
  layout.is_test = true;
  PictureSet set = find_picture_set(place, "--input", layout);
  warn_of_skipped_files(set.left_out);
  return read_test_pictures(set, named, {.scales = true});
}

}  // namespace gossamer
