#include "datasets/pictures/picture_set.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/data_options.h"
#include "datasets/files/part_names.h"
#include "datasets/pictures/picture_folders.h"

namespace gossamer {
namespace {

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
void check_class_folders(const PictureFolders& folders, std::vector<std::string>& warnings) {
  const ClassFolder* nested = nullptr;
  bool has_direct = false;
  for (const ClassFolder& one : folders.train) {
    if (one.pictures.empty() && one.site.empty())
      warnings.push_back(one.folder.string() + ": a class without images");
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
  warnings.push_back(
      nested->folder.string() +
      " is taken for one class, with all its subfolders; if these are the classes, give data.path = " +
      nested->folder.string());
}

// Returns the doubt whether these classes are sites, if several have the same subfolders.
std::string doubt_about_classes(const PictureFolders& folders) {
  std::map<std::string, int> classes_with;
  for (const ClassFolder& one : folders.train) {
    std::set<std::string_view> inner;
    for (const std::string_view file : one.pictures) {
      const std::string_view rest = file.substr(std::min(file.size(), one.folder.native().size() + 1));
      if (rest.contains('/')) inner.insert(rest.substr(0, rest.find('/')));
    }
    for (const std::string_view name : inner) ++classes_with[std::string(name)];
  }
  if (std::ranges::count_if(classes_with, [](const auto& name) { return name.second > 1; }) < 2) return "";
  return folders.train_place.string() +
         ": its folders are taken for classes, but share subfolders, as sites would; list all classes, as in "
         "--data.classes " +
         classes_with.begin()->first + ",... or --data.classes " +
         folders.train.front().folder.filename().string() + ",...";
}

// Sites that name a class on their own may spell it differently.
void check_spelling(const std::vector<std::string>& classes, std::vector<std::string>& warnings) {
  std::map<std::string, std::string> seen;
  for (const std::string& name : classes) {
    if (const auto [like, is_new] = seen.emplace(in_lower_case(name), name); !is_new)
      warnings.push_back("the classes " + like->second + " and " + name +
                         " differ only in letter case; they count as two");
  }
}

PicturePart part_of_folders(std::vector<ClassFolder> folders, const std::filesystem::path& place) {
  PicturePart part{place, {}, {}, {}};
  for (ClassFolder& one : folders) {
    part.classes.add(one.folder.filename().string(), one.pictures.size());
    if (!one.site.empty()) part.owners.add(one.site, one.pictures.size());
    part.files.append_range(std::views::as_rvalue(one.pictures));
  }
  part.classes.sort(/*by_value=*/false);
  return part;
}

std::vector<std::filesystem::path> sites_at(const std::filesystem::path& place, const PictureLayout& layout) {
  return layout.has_only_classes ? std::vector<std::filesystem::path>()
                                 : find_picture_sites(place, layout.classes);
}

}  // namespace

PictureSet find_picture_set(const std::filesystem::path& place, const std::string& key,
                            const PictureLayout& layout) {
  if (const CsvFiles tables = find_picture_tables(place); !tables.train.empty() && !layout.has_only_classes)
    return read_picture_tables(tables, layout);
  if (looks_like_table(place)) return read_picture_tables({{place}, {}}, layout);  // says what it lacks
  if (std::error_code ignored; !std::filesystem::is_directory(place, ignored))
    throw FileError(place.string() + ": no such folder; " + key + " names one with a folder for each class");
  if (!layout.owner.empty() && !layout.is_test)
    throw ConfigError("data.client_column = " + layout.owner + ": " + place.string() +
                      " has no table of images");
  const std::vector<std::filesystem::path> sites = sites_at(place, layout);
  PictureFolders folders = sites.empty() ? find_picture_folders(place) : find_folders_of_sites(place, sites);
  PictureSet set;
  if (!layout.is_test) check_class_folders(folders, set.warnings);
  if (!layout.is_test && !layout.has_only_classes && sites.empty() && layout.classes.empty())
    set.doubt = doubt_about_classes(folders);
  set.train = part_of_folders(std::move(folders.train), folders.train_place);
  if (!sites.empty() && layout.classes.empty()) check_spelling(set.train.classes.names, set.warnings);
  set.test = part_of_folders(std::move(folders.test), folders.test_place);
  set.test_table = folders.test_table;
  set.left_out = std::move(folders.left_out);
  return set;
}

PictureLayout picture_layout(const Options& options) {
  return {chosen_classes(options).names, options.text("data.label"), options.text("data.client_column"),
          options.integer("data.reader_version") < 3};
}

bool pictures_have_sites(const Options& options) {
  const std::filesystem::path place = data_path(options, "pictures");
  const std::size_t tables = find_picture_tables(place).train.size();
  return tables > 0 ? tables > 1 : !sites_at(place, picture_layout(options)).empty();
}

}  // namespace gossamer
