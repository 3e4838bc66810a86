#include "datasets/files/data_kind.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <map>
#include <string_view>
#include <vector>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/text.h"
#include "datasets/arrays/npy_folder.h"
#include "datasets/arrays/token_files.h"
#include "datasets/files/data_file.h"
#include "datasets/pictures/picture_folders.h"
#include "datasets/pictures/picture_table.h"
#include "datasets/tables/csv_files.h"

namespace gossamer {
namespace {

bool has_file_ending(const std::filesystem::path& folder, std::initializer_list<std::string_view> endings) {
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(folder, ignored)) {
    if (std::ranges::contains(endings, ending_of(entry.path()))) return true;
  }
  return false;
}

// Returns whether `folder` has pictures at most `depth` levels below it.
bool has_picture_folders(const std::filesystem::path& folder, int depth) {
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(folder, ignored)) {
    if (has_file_ending(entry.path(), {".png", ".jpg", ".jpeg", ".bmp", ".gif", ".pgm", ".ppm", ".pnm",
                                       ".tif", ".tiff", ".webp"}) ||
        (depth > 1 && has_picture_folders(entry.path(), depth - 1)))
      return true;
  }
  return false;
}

// Returns the kinds of data set that fit a folder. Tables beside train's class folders do not count as csv,
// since they describe the images.
std::vector<std::string> dataset_kinds_in_folder(const std::filesystem::path& place) {
  std::vector<std::string> kinds;
  const bool has_tokens = !has_file_ending(place, {".npz"}) && has_token_files(place);
  if (has_file_ending(place, {".npy", ".npz"}) && !has_tokens) kinds.emplace_back("npy");
  if (has_file_ending(place / "train", {".json"}) || has_file_ending(place / "data" / "train", {".json"}))
    kinds.emplace_back("leaf");
  const bool has_classes =
      std::ranges::any_of(std::array{"train", "Train", "training", "Training"},
                          [&](const char* name) { return has_picture_folders(place / name, 2); });
  if (has_classes || has_picture_folders(place, 1)) kinds.emplace_back("pictures");
  // Folders of pictures or arrays may have a table each, which is not a site's data.
  const std::vector<std::filesystem::path> tables = find_tables(place).train;
  const bool has_site_tables =
      tables.size() > 1 && tables.front().parent_path() != tables.back().parent_path();
  if (!has_classes && !tables.empty() && !has_site_tables) kinds.emplace_back("csv");
  if (kinds.empty() && !find_picture_sites(place, {}).empty()) kinds.emplace_back("pictures");
  if (kinds.empty() && !array_sites(place).empty()) kinds.emplace_back("npy");
  if (kinds.empty() && !has_tokens && has_site_tables) kinds.emplace_back("csv");
  if (has_tokens && kinds.size() == 1)
    log_warning(place.string() + ": read as data.dataset = " + kinds.front() + ", but tokens would fit too");
  if (has_tokens && kinds.empty()) kinds.emplace_back("tokens");
  return kinds;
}

std::optional<std::string> kind_of_files(const std::filesystem::path& place) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(place, ignored)) {
    if (ending_of(place) == ".npz") return "npy";
    if (ending_of(place) == ".csv" || looks_like_table(place)) return "csv";
    if (has_token_files(place)) return "tokens";
    return std::nullopt;
  }
  const std::vector<std::string> kinds = dataset_kinds_in_folder(place);
  return kinds.size() == 1 ? std::optional(kinds.front()) : std::nullopt;
}

}  // namespace

std::optional<std::string> dataset_at(const std::filesystem::path& place) {
  return find_picture_tables(place).train.empty() ? kind_of_files(place) : "pictures";
}

std::optional<std::string> dataset_at(const std::filesystem::path& place, const Options& given) {
  std::optional<std::string> kind = names_features(given) ? kind_of_files(place) : dataset_at(place);
  if (!kind && !find_picture_sites(place, split(given.text("data.classes"))).empty()) return "pictures";
  return kind;
}

bool names_features(const Options& options) {
  return options.changed("data.columns") || options.changed("data.drop") ||
         options.changed("data.categorical");
}

void refuse_foreign_format(const std::filesystem::path& place) {
  constexpr int kMostEntries = 1000;
  const std::map<std::string, std::string> formats{
      {".parquet", "Parquet"}, {".arrow", "Arrow"},  {".h5", "HDF5"},
      {".hdf5", "HDF5"},       {".pkl", "a pickle"}, {".pickle", "a pickle"},
      {".pt", "a pickle"},     {".pth", "a pickle"}, {".tfrecord", "TFRecord"}};
  const auto check = [&](const std::filesystem::path& file) {
    if (const auto format = formats.find(ending_of(file)); format != formats.end())
      throw FileError(
          file.string() + ": " + format->second +
          " is not read; open it in Python, and write it with gossamer.save_data() (docs/published_data.md)");
  };
  std::error_code failed;
  if (std::filesystem::is_regular_file(place, failed)) return check(place);
  std::filesystem::recursive_directory_iterator entry(place, failed), end;
  for (int seen = 0; !failed && entry != end && seen < kMostEntries; entry.increment(failed), ++seen)
    check(entry->path());
}

std::optional<std::filesystem::path> class_folders_below(const std::filesystem::path& place) {
  if (has_file_ending(place, {".csv", ".npy", ".npz"}) || has_picture_folders(place, 1)) return std::nullopt;
  std::vector<std::filesystem::path> with_pictures;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
    if (has_picture_folders(entry.path(), 2)) with_pictures.push_back(entry.path());
  }
  if (with_pictures.size() != 1 || in_lower_case(with_pictures[0].filename().string()) != "images")
    return std::nullopt;
  return with_pictures[0];
}

void refuse_several_kinds(const std::filesystem::path& place) {
  if (const std::vector<std::string> kinds = dataset_kinds_in_folder(place); kinds.size() > 1)
    throw ConfigError(place.string() +
                      ": has data of several kinds; give data.dataset = " + joined(kinds, " or "));
}

}  // namespace gossamer
