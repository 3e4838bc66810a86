#include "cli/init/settings.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <fstream>
#include <iterator>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/error.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"
#include "datasets/arrays/array_files.h"
#include "datasets/arrays/array_inputs.h"
#include "datasets/arrays/array_options.h"
#include "datasets/arrays/npy.h"
#include "datasets/arrays/npy_folder.h"
#include "datasets/arrays/stored_examples.h"
#include "datasets/arrays/token_files.h"
#include "datasets/arrays/token_layouts.h"
#include "datasets/files/data_file.h"
#include "datasets/files/data_kind.h"
#include "datasets/methods.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/pictures/picture_set.h"
#include "models/exported/exported_archive.h"

namespace gossamer::init {
namespace {

namespace fs = std::filesystem;

// Returns whether the folder has this file, plain or gzipped.
bool has_file(const fs::path& folder, const std::string& name) {
  std::error_code ignored;
  return fs::exists(folder / name, ignored) || fs::exists(folder / (name + ".gz"), ignored);
}

bool has_idx_images(const fs::path& place, const std::string& begin, const std::string& torchvision) {
  const std::vector<fs::path> folders{place, place / "raw", place / "gzip", place / torchvision / "raw"};
  return std::ranges::any_of(folders, [&](const fs::path& folder) {
    return has_file(folder, begin + "-images-idx3-ubyte") || has_file(folder, begin + "-images.idx3-ubyte");
  });
}

std::optional<std::string> emnist_split_at(const fs::path& place) {
  for (const std::string& name : emnist_splits()) {
    if (has_idx_images(place, "emnist-" + name + "-train", "EMNIST")) return name;
  }
  return std::nullopt;
}

// Returns the name of the published data set at `place`, if its file names identify one.
std::optional<std::string> published_dataset_at(const fs::path& place) {
  const bool is_fashion = in_lower_case(place.string()).contains("fashion");
  if (!is_fashion && has_idx_images(place, "train", "MNIST")) return "mnist";
  if (has_idx_images(place, "train", "FashionMNIST")) return "fashion_mnist";
  if (has_idx_images(place, "train", "MNIST")) return "mnist";
  if (emnist_split_at(place)) return "emnist";
  // Recognize the Python version too, so that the reader can explain that it needs the binary one.
  for (const char* name :
       {"data_batch_1.bin", "cifar-10-batches-bin", "data_batch_1", "cifar-10-batches-py"}) {
    if (has_file(place, name)) return "cifar10";
  }
  // Prefer token files if there are any, since nanoGPT leaves its input.txt beside them.
  if (has_file(place, "input.txt") && !has_token_files(place)) return "shakespeare";
  return std::nullopt;
}

std::string detect_dataset_kind(const Options& given, const fs::path& place) {
  if (std::optional<std::string> kind = published_dataset_at(place)) return std::move(*kind);
  if (std::optional<std::string> kind = dataset_at(place, given)) return std::move(*kind);
  refuse_several_kinds(place);
  refuse_foreign_format(place);
  throw FileError(
      place.string() +
      ": no data of a known kind; expected a table saved as CSV, or a folder with tables, NumPy arrays, "
      "tokens, a "
      "folder of images per class, IDX files, CIFAR-10 or LEAF (--data.dataset NAME settles the kind)");
}

// Returns the folder if `place` is one of several files that belong together, and otherwise `place`.
fs::path dataset_path_of(const fs::path& place) {
  const std::string name = in_lower_case(place.filename().string());
  const bool is_part = ending_of(place) == ".npy" || name.contains("-ubyte") ||
                       name.starts_with("data_batch_") || name.starts_with("test_batch");
  if (!is_part || has_token_files(place)) return place;
  return place.has_parent_path() ? place.parent_path() : fs::path(".");
}

bool labels_are_quantities(const ArrayFile& labels) {
  const auto bytes = std::as_bytes(std::span(labels.bytes));
  const NpyArray array = parse_npy(labels.file, bytes);
  std::set<float> values;
  const std::vector<std::int32_t> all = npy_numbers(labels.file, array, bytes);
  for (const std::int32_t bits : all) {
    const auto value = std::bit_cast<float>(bits);
    if (value != std::floor(value) || value >= kMostClasses) return true;
    values.insert(value);
  }
  // Many distinct values are quantities if they have gaps or rarely repeat, unlike class numbers.
  constexpr std::size_t kFewClasses = 20;
  return values.size() > kFewClasses &&
         (*values.rbegin() > static_cast<float>(values.size()) || values.size() * 3 > all.size());
}

// Chooses the meaning of 255 in masks: pixels without a class, or the lightest of a few shades.
void choose_meaning_of_label_255(Draft& draft, const std::vector<float>& values) {
  constexpr float kWhite = 255;
  constexpr std::size_t kMostShades = 8;
  const auto is_byte = [](float value) {
    return value >= 0 && value <= kWhite && value == std::floor(value);
  };
  if (draft.given().given("data.ignore_index") || !std::ranges::all_of(values, is_byte)) return;
  std::set<float> found(values.begin(), values.end());
  if (found.erase(kWhite) == 0 || found.empty()) return;
  const float largest = *found.rbegin();
  if (largest > 0 && largest <= std::min(200.0F, 2 * static_cast<float>(found.size()) + 8)) {
    draft.guess("data.ignore_index", "255", "Such labels count in no loss and no metric.");
    draft.note("ignored", "the label 255");
  } else if (found.size() < kMostShades) {
    std::string shades;
    for (const float shade : found) shades += shortest_float(shade) + ',';
    draft.guess("data.classes", shades + "255", "The values of the masks.");
  }
}

// Returns the value of data.target for targets with several values per example.
std::string kind_of_targets(const Draft& draft, std::vector<float> values,
                            const std::vector<std::int64_t>& extents) {
  bool is_one_hot = extents.size() == 2;
  const auto width = static_cast<std::size_t>(extents.back());
  for (std::span<const float> rest = values; is_one_hot && !rest.empty(); rest = rest.subspan(width)) {
    is_one_hot = std::ranges::count(rest.first(width), 1.0F) == 1 &&
                 std::ranges::count(rest.first(width), 0.0F) == extents.back() - 1;
  }
  if (is_one_hot) return "class";
  std::erase(values, static_cast<float>(draft.options().integer("data.ignore_index")));
  if (std::ranges::any_of(values, [](float value) { return value < 0 || value != std::floor(value); }))
    return "number";
  if (extents.size() == 2 && std::ranges::all_of(values, [](float value) { return value <= 1; }))
    return "multi_label";
  // Integer vectors mean a class per pixel or token only with a user's module; no built-in model predicts
  // that.
  return extents.size() > 2 || has_users_module(draft.given()) ? "classes" : "number";
}

void choose_array_target(Draft& draft, const ArrayFile& labels) {
  const NpyArray array = parse_npy(labels.file, std::as_bytes(std::span(labels.bytes)));
  const bool are_several = product_of(array.shape) > array.shape[0];
  std::vector<std::int64_t> extents;
  const std::vector<float> values = are_several ? read_ordered(labels, extents) : std::vector<float>();
  if (are_several && draft.given().text("data.target") != "number" && has_users_module(draft.given()))
    choose_meaning_of_label_255(draft, values);
  if (!draft.given().given("data.target")) {
    if (are_several) {
      if (const std::string kind = kind_of_targets(draft, values, extents); kind != "class")
        draft.guess("data.target", kind);
    } else if (!draft.given().given("data.classes") && labels_are_quantities(labels)) {
      draft.guess("data.target", "number");
    }
  }
  const std::string target = draft.options().text("data.target");
  if (target == "class") return;
  if (target == "classes" && !has_users_module(draft.given()))
    throw ConfigError(
        labels.file +
        ": no built-in model gives a class per pixel or token; give --model.file, or --data.target "
        "number if these are quantities");
  // Do not standardize several targets within [-1, 1], since the module may end with a sigmoid or tanh.
  const bool is_large = std::ranges::any_of(values, [](float value) { return std::abs(value) > 1; });
  if (target == "number" && (!are_several || is_large))
    draft.guess("data.standardize_target", "true", "Scaled for training; predictions have the file's units.");
  draft.note("target", target == "multi_label" ? "several labels, each 0 or 1"
                       : target == "classes"   ? "a class per pixel or token"
                       : are_several           ? "several numbers"
                                               : "a number");
}

// Returns the targets, or a sample that tells their kind if they are large and have several values each.
ArrayFile sample_of_targets(ArrayFiles& arrays) {
  const std::vector<std::string> names{"y_train", "y"};
  const auto stored = StoredArray::open(arrays.path_of(names));
  if (!stored || stored->bytes() < kLargeSetBytes) return arrays.get(names);
  std::vector<std::int64_t> extents = stored->array().shape;
  const std::int64_t examples = extents[0], width = product_of(extents) / examples;
  if (width == 1) return arrays.get(names);
  extents[0] = std::clamp<std::int64_t>((1 << 22) / width, 1, examples);
  std::vector<float> values(static_cast<std::size_t>(product_of(extents)));
  for (std::int64_t i = 0; i < extents[0]; ++i)
    stored->read(i * examples / extents[0] * width,
                 {values.data() + i * width, static_cast<std::size_t>(width)}, {});
  const std::string text = npy_text(values, extents);
  return {stored->name(), {text.begin(), text.end()}};
}

// Returns the inputs of model.file; empty unless it is an exported module.
std::vector<exported::Input> inputs_of_module(const Draft& draft) {
  const std::string& file = draft.given().text("model.file");
  if (!exported::is_exported_file(file)) return {};
  std::ifstream bytes(file, std::ios::binary);
  return exported::Archive(file, bytes).program().inputs;
}

void choose_input_arrays(Draft& draft, const ArrayFiles& arrays) {
  const auto is_there = [&](const std::string& name) {
    return name != "y" && (arrays.has(name + "_train") || arrays.has(name));
  };
  std::vector<std::string> names;
  for (const exported::Input& input : inputs_of_module(draft)) names.push_back(input.name);
  if (names.size() > (is_there("x") ? 1 : 0) && std::ranges::all_of(names, is_there))
    draft.guess("data.inputs", joined(names, ","), "The arguments of the module.");
}

// Returns whether the array has images of floats, whose first values lie between 0 and 1. Scaling each pixel
// by its own deviation would blow up those of the border.
bool has_float_pixels(const NpyArray& array, const StoredArray* stored, const ArrayFile& file) {
  constexpr std::int64_t kSmallestSide = 16, kSampled = 1 << 18;
  const auto is_side = [](std::int64_t extent) { return extent >= kSmallestSide; };
  if (!has_floats(array.type) || std::ranges::count_if(std::span(array.shape).subspan(1), is_side) < 2)
    return false;
  std::vector<float> values(static_cast<std::size_t>(std::min(product_of(array.shape), kSampled)));
  if (stored != nullptr) {
    stored->read(0, values, {.gaps = true});
  } else {
    npy_to_floats(file.file, array, 0, std::as_bytes(std::span(file.bytes)).subspan(array.offset), true,
                  values);
  }
  return std::ranges::all_of(values, [](float value) { return value >= 0 && value <= 1; }) &&
         std::ranges::max(values) > 0.5F;
}

void choose_array_settings(Draft& draft, const fs::path& place) {
  const std::vector<fs::path> sites = array_sites(place);
  ArrayFiles arrays(sites.empty() ? place : sites.front());
  choose_input_arrays(draft, arrays);
  choose_array_target(draft, sample_of_targets(arrays));
  std::uint64_t bytes = 0;
  bool may_miss = false, may_scale = true;
  for (const std::string& name : input_names(draft.options())) {
    const auto stored = StoredArray::open(arrays.path_of({name + "_train", name}));
    const ArrayFile features = stored ? ArrayFile{} : arrays.get({name + "_train", name});
    const NpyArray array =
        stored ? stored->array() : parse_npy(features.file, std::as_bytes(std::span(features.bytes)));
    bytes += stored ? stored->bytes() : 0;
    may_miss = may_miss || has_floats(array.type);
    const bool are_pixels = (array.type == NpyType::uint8 && array.shape.size() > 2) ||
                            has_float_pixels(array, stored.get(), features);
    const bool may_be_tokens = !has_floats(array.type) && has_users_module(draft.given());
    may_scale = may_scale && !are_pixels && !may_be_tokens;
  }
  if (may_miss) draft.guess("data.missing", "mean", "NaN is replaced by the mean of its feature.");
  if (may_scale) choose_shared_scale(draft);
  draft.note("data", "NumPy arrays");
  choose_site_settings(draft, !sites.empty() || npy_has_owners(place),
                       sites.empty() && bytes >= kLargeSetBytes);
}

// Returns the shape of the module's input; empty unless it is exported and has one input.
std::vector<std::int64_t> sizes_of_module_input(const Draft& draft) {
  const std::vector<exported::Input> inputs = inputs_of_module(draft);
  return inputs.size() == 1 ? inputs[0].sizes : std::vector<std::int64_t>{};
}

// Guesses the pictures' channels and size from the module's input. Returns whether it has set the size.
bool fit_pictures_to_module(Draft& draft) {
  const std::vector<std::int64_t> sizes = sizes_of_module_input(draft);
  if (sizes.size() != 4) return false;
  if (sizes[1] == 1 || sizes[1] == 3) draft.guess("data.pictures.channels", std::to_string(sizes[1]));
  if (sizes[2] != sizes[3] || sizes[2] <= 0) return false;
  draft.guess("data.pictures.size", std::to_string(sizes[2]), "All images are scaled to the module's size.");
  return true;
}

constexpr int kLargestPicture = 64;

struct PictureSample {
  std::set<std::pair<int, int>> sizes;
  int longest = 0;
  bool is_deep = false, has_colour = false;

  void add(const std::string& file) {
    const Raster picture = read_picture(file);
    sizes.emplace(picture.width, picture.height);
    longest = std::max({longest, picture.width, picture.height});
    is_deep = is_deep || picture.is_deep;
    has_colour = has_colour || picture.channels == 3;
  }
};

void choose_picture_columns(Draft& draft, const PictureSet& set) {
  if (set.label.empty())
    return draft.note("data", set.train.owners.names.empty()
                                  ? "images in a folder per class"
                                  : "images in a folder per site, and in these one per class");
  draft.note("data", "images, listed in " + set.train.place.string());
  draft.guess("data.label", set.label, "The column to predict.");
  draft.note("label", "column " + set.label + " (--data.label COLUMN names another)");
  if (set.likely_owner.empty() || !set.train.owners.names.empty() ||
      draft.given().given("data.client_column"))
    return;
  draft.guess("data.client_column", set.likely_owner, "Each value of this column is a site.");
  draft.note("site",
             "column " + set.likely_owner + " (by its name; --data.client_column COLUMN names another)");
}

void choose_picture_settings(Draft& draft, const fs::path& place) {
  PictureSet set = find_picture_set(place, "data.path", picture_layout(draft.given()));
  if (!set.doubt.empty()) throw ConfigError(set.doubt);
  std::vector<std::string> files = std::move(set.train.files);
  PictureSample sample;
  if (!files.empty()) sample.add(files.front());
  const bool has_size = fit_pictures_to_module(draft);
  const std::int64_t chosen = draft.options().integer("data.pictures.size");
  const auto side = static_cast<std::size_t>(chosen > 0 ? chosen : std::min(sample.longest, kLargestPicture));
  const bool is_large = files.size() * 3 * side * side >= kLargeSetBytes;
  if (is_large) {
    constexpr std::size_t kSampled = 100;
    for (std::size_t i = 1; i < kSampled; ++i) sample.add(files[i * files.size() / kSampled]);
    if (!draft.options().given("data.pictures.channels"))
      draft.guess("data.pictures.channels", sample.has_colour ? "3" : "1");
  } else {
    // Read every picture's size, since a run refuses mixed sizes unless data.pictures.size is set. Stop at a
    // side longer than kLargestPicture: all pictures are then scaled, so the other sizes do not matter.
    std::ranges::move(set.test.files, std::back_inserter(files));
    for (std::size_t i = 1; i < files.size() && sample.longest <= kLargestPicture; ++i) sample.add(files[i]);
  }
  // Scale to a square, unless all pictures are small and have the same non-square size.
  const int longest = sample.longest;
  if (!has_size &&
      (sample.sizes.size() > 1 || longest > kLargestPicture || sample.sizes.contains({longest, longest})))
    draft.guess("data.pictures.size", std::to_string(std::min(longest, kLargestPicture)),
                "All images are scaled to so many pixels each way.");
  // Standardize 16-bit scans, since they use only a small part of their range.
  if (sample.is_deep) choose_shared_scale(draft);
  choose_picture_columns(draft, set);
  if (!set.test.place.empty() && !draft.given().given("data.test_path"))
    draft.note("test", set.test.place.string() +
                           (set.test_table.empty() ? "" : ", with the labels of " + set.test_table.string()));
  choose_site_settings(
      draft, !set.train.owners.names.empty() || draft.options().changed("data.client_column"), is_large);
}

void choose_token_settings(Draft& draft, const fs::path& place) {
  const TokenFiles found = find_token_files(place);
  const std::vector<fs::path>& files = found.train;
  if (const auto type =
          !files.empty() && ending_of(files[0]) == ".bin" ? likely_token_type(files[0]) : std::nullopt)
    draft.guess("data.tokens.type", *type);
  const std::vector<std::int64_t> sizes = sizes_of_module_input(draft);
  draft.guess("data.tokens.window", sizes.size() == 2 && sizes[1] > 1 ? std::to_string(sizes[1]) : "256",
              "Tokens per example.");
  const std::string type = draft.options().text("data.tokens.type");
  draft.note("data", "tokens" + (type == "auto" ? "" : " of type " + type) + " in " +
                         count_with_noun(std::ssize(files), "file"));
  choose_site_settings(draft, !found.sites.empty(), /*is_large=*/true);
}

}  // namespace

void choose_shared_scale(Draft& draft) {
  draft.guess_with_fallback("data.standardize", "shared",
                            "All sites scale each feature by its mean and deviation over all their rows.");
}

void choose_site_settings(Draft& draft, bool has_sites, bool is_large) {
  draft.guess("data.own", "true", "Real sites each give their own data.path, and their server needs none.");
  draft.guess("data.split", is_large ? "position" : "site",
              is_large ? "The other splits read every example before the first step."
                       : "A site holds out the same test examples in a simulation and in a fleet.");
  if (!has_sites && !draft.given().changed("data.partition_file"))
    draft.guess("data.clients", "4", "The number of sites. A simulation divides the data among them.");
  draft.guess_with_fallback("server.evaluate", "clients",
                            "Each site tests every model on its own held-out examples.");
}

void choose_dataset_kind(Draft& draft, const fs::path& place) {
  std::error_code failed;
  if (!fs::exists(place, failed))
    throw FileError(place.string() + ": " + (failed ? failed.message() : "no such file or folder"));
  if (!fs::is_regular_file(place, failed) && !fs::is_directory(place, failed))
    throw FileError(place.string() +
                    ": a pipe or a device; expected a file or folder that a run can read again");
  const Options& given = draft.given();
  const bool may_be_pictures = given.given("data.dataset") ? given.text("data.dataset") == "pictures"
                                                           : !is_added(given, "data.dataset");
  const std::optional<fs::path> classes = may_be_pictures ? class_folders_below(place) : std::nullopt;
  if (classes) draft.note("folder", classes->string() + "; lists of a split beside it are not read");
  const fs::path whole = classes.value_or(dataset_path_of(place));
  const bool is_chosen =
      given.given("data.dataset") || (is_added(given, "data.dataset") && !dataset_at(whole));
  const std::string kind = is_chosen ? given.text("data.dataset") : detect_dataset_kind(given, whole);
  if (kind == "digits")
    throw ConfigError("data.dataset = digits: these are synthetic, and have no files; leave the setting out");
  draft.guess("data.dataset", kind);
  draft.override_setting("data.path", whole.string());
}

void choose_data_settings(Draft& draft) {
  const Options drafted = draft.options();
  const std::string& kind = drafted.text("data.dataset");
  const fs::path whole = drafted.text("data.path");
  if (kind == "csv") {
    choose_table_settings(draft, whole);
  } else if (kind == "npy") {
    choose_array_settings(draft, whole);
  } else if (kind == "pictures") {
    choose_picture_settings(draft, whole);
  } else if (kind == "tokens") {
    choose_token_settings(draft, whole);
  } else {
    draft.note("data", kind);
    if (const auto name = emnist_split_at(whole); name && kind == "emnist")
      draft.guess("data.emnist.split", *name);
    if (kind != "leaf" && kind != "shakespeare" && !drafted.changed("data.partition_file"))
      draft.guess("data.clients", "10", "The examples are divided among them; data.partition chooses how.");
  }
}

}  // namespace gossamer::init
