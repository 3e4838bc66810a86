#include "datasets/pictures/picture_folders.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <set>
#include <span>
#include <string_view>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/files/part_names.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/pictures/label_tables.h"

namespace gossamer {
namespace {

constexpr auto kTrainFolders = std::to_array<std::string_view>({"train", "training"});

bool has_hidden_name(const std::filesystem::path& path) { return path.filename().string().starts_with('.'); }

// Returns whether this is a hidden file that is not a picture, such as macOS's ._NAME.png.
bool is_hidden_non_picture(const std::filesystem::path& path) {
  std::error_code ignored;
  if (!has_hidden_name(path) || std::filesystem::is_directory(path, ignored)) return false;
  return path.filename().string().starts_with("._") || !is_picture_file(path);
}

bool is_picture_folder(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::is_directory(path, ignored) && !has_hidden_name(path);
}

// Directory entries cache their type, which spares a shared file system one request per file.
using FolderEntries = std::vector<std::filesystem::directory_entry>;

FolderEntries sorted_entries(const std::filesystem::path& folder) {
  FolderEntries found;
  std::error_code failed;
  for (std::filesystem::directory_iterator entry(folder, failed), end; !failed && entry != end;
       entry.increment(failed))
    found.push_back(*entry);
  if (failed) throw FileError(folder.string() + ": " + failed.message());
  std::ranges::sort(found, {}, [](const auto& entry) { return std::string_view(entry.path().native()); });
  return found;
}

// Adds the files below `found` to `list`. `above` has its ancestors, to detect cycles of links.
void add_files(const std::filesystem::directory_entry& found, PictureList& list,
               std::vector<std::filesystem::path>& above) {
  const std::filesystem::path& path = found.path();
  std::error_code ignored;
  if (!found.is_directory(ignored)) {
    if (!has_hidden_name(path) && is_picture_file(path)) {
      list.pictures.push_back(path.string());
    } else if (!is_hidden_non_picture(path)) {
      list.left_out.push_back(path);
    }
    return;
  }
  const auto is_this = [&](const auto& folder) { return std::filesystem::equivalent(folder, path, ignored); };
  if (has_hidden_name(path) || std::ranges::any_of(above, is_this)) {
    list.left_out.push_back(path);
    return;
  }
  above.push_back(path);
  for (const auto& entry : sorted_entries(path)) add_files(entry, list, above);
  above.pop_back();
}

PictureList files_below(const std::filesystem::path& folder, std::vector<std::filesystem::path> above) {
  PictureList list;
  above.push_back(folder);
  for (const auto& entry : sorted_entries(folder)) add_files(entry, list, above);
  return list;
}

// Returns whether a folder is the split `name`, such as train. "Train" or "testing" may also be a class, so a
// folder with such a name must have subfolders.
bool is_split_folder(const std::filesystem::path& folder, std::string_view name) {
  const std::string own = folder.filename().string();
  if (in_lower_case(own) != name || !is_picture_folder(folder)) return false;
  return (own == name && name != "testing") || std::ranges::any_of(sorted_entries(folder), is_picture_folder);
}

std::filesystem::path find_split_folder(const FolderEntries& entries,
                                        std::span<const std::string_view> names) {
  for (const std::string_view name : names) {
    for (const std::filesystem::path& entry : entries) {
      if (is_split_folder(entry, name)) return entry;
    }
  }
  return {};
}

void record_ignored(const std::filesystem::path& entry, PictureFolders& all) {
  if (!is_hidden_non_picture(entry)) all.left_out.push_back(entry);
}

std::vector<ClassFolder> class_folders(const FolderEntries& entries, const std::filesystem::path& place,
                                       PictureFolders& all) {
  std::vector<ClassFolder> classes;
  for (const std::filesystem::path& entry : entries) {
    if (!is_picture_folder(entry)) {
      record_ignored(entry, all);
      continue;
    }
    PictureList list = files_below(entry, {place, entry.parent_path()});
    all.left_out.insert(all.left_out.end(), list.left_out.begin(), list.left_out.end());
    classes.push_back({entry, std::move(list.pictures)});
  }
  return classes;
}

// Returns whether the images lie in the folder itself, or in one subfolder that is not named as a class.
bool lacks_class_folders(const std::filesystem::path& part, const std::vector<ClassFolder>& train) {
  constexpr auto kNoClasses =
      std::to_array<std::string_view>({"images", "imgs", "unknown", "unlabeled", "unlabelled"});
  return std::ranges::all_of(sorted_entries(part), [&](const std::filesystem::directory_entry& entry) {
    if (std::error_code ignored; !entry.is_directory(ignored) || has_hidden_name(entry)) return true;
    const std::filesystem::path name = entry.path().filename();
    return (name == part.filename() || std::ranges::contains(kNoClasses, in_lower_case(name.string()))) &&
           std::ranges::none_of(train, [&](const ClassFolder& one) { return one.folder.filename() == name; });
  });
}

// Finds the first test split that has labels. Class folders rank before tables, which may be misread.
void find_test_split(const FolderEntries& entries, const std::filesystem::path& place, PictureFolders& all) {
  std::vector<std::filesystem::path> flat;
  for (const std::string_view name : kTestNames) {
    const std::filesystem::path part = find_split_folder(entries, {&name, 1});
    if (part.empty()) continue;
    if (!lacks_class_folders(part, all.train)) {
      all.test_place = part;
      all.test = class_folders(sorted_entries(part), place, all);
      return;
    }
    flat.push_back(part);
  }
  for (const std::filesystem::path& part : flat) {
    const PictureList list = files_below(part, {place});
    std::optional<TableLabels> labels = labels_from_table(part, list.pictures, all.train);
    if (!labels) continue;
    all.test_place = part;
    all.test = std::move(labels->classes);
    all.test_table = labels->table;
    all.left_out.insert(all.left_out.end(), list.left_out.begin(), list.left_out.end());
    return;
  }
}

// Returns the folder train in `place`, or else `place`.
std::filesystem::path training_folder(const std::filesystem::path& place) {
  std::error_code ignored;
  for (const char* name : {"train", "Train", "training", "Training"}) {
    if (std::filesystem::is_directory(place / name, ignored)) return place / name;
  }
  return place;
}

// Returns whether a picture is among the first entries of a folder, which may have very many.
bool begins_with_pictures(const std::filesystem::path& folder) {
  std::error_code ignored;
  for (int left = 20; const auto& entry : std::filesystem::directory_iterator(folder, ignored)) {
    if (entry.is_directory(ignored) || has_hidden_name(entry)) continue;
    if (is_picture_file(entry)) return true;
    if (--left == 0) break;
  }
  return false;
}

void add_site(std::vector<ClassFolder> classes, const std::string& site, std::vector<ClassFolder>& all) {
  for (ClassFolder& one : classes) one.site = site;
  all.append_range(std::views::as_rvalue(classes));
}

}  // namespace

std::vector<std::filesystem::path> find_picture_sites(const std::filesystem::path& place,
                                                      const std::vector<std::string>& classes) {
  const std::filesystem::path top = training_folder(place);
  std::multiset<std::string> inner;
  bool has_direct = false;
  std::vector<std::filesystem::path> sites = site_folders(top, [&](const std::filesystem::path& site) {
    has_direct = has_direct || begins_with_pictures(training_folder(site));
    if (has_direct) return false;
    const std::size_t before = inner.size();
    for (const std::filesystem::path& folder : plain_subfolders(training_folder(site))) {
      if (begins_with_pictures(folder)) inner.insert(folder.filename().string());
    }
    return inner.size() > before;
  });
  if (has_direct || sites.empty()) return {};
  const std::string first = sites.front().filename().string();
  if (!classes.empty()) {
    const auto is_class = [&](const std::string& name) {
      return std::ranges::contains(classes, plain_text(name), plain_text);
    };
    return !is_class(first) && is_class(*inner.begin()) ? sites : std::vector<std::filesystem::path>();
  }
  const bool is_named = std::ranges::all_of(sites, [](const std::filesystem::path& site) {
    const std::string name = in_lower_case(site.filename().string());
    return is_site_name(name.substr(0, name.find_first_not_of("abcdefghijklmnopqrstuvwxyz")));
  });
  const bool is_in_split = top != place || has_word(place.filename().string(), "train");
  const bool share_classes = std::ranges::adjacent_find(inner) != inner.end();
  if (*inner.begin() == *inner.rbegin() || (!is_named && (is_in_split || !share_classes))) sites.clear();
  return sites;
}

PictureFolders find_folders_of_sites(const std::filesystem::path& place,
                                     const std::vector<std::filesystem::path>& sites) {
  PictureFolders all;
  all.train_place = training_folder(place);
  const std::filesystem::path shared = find_split_folder(sorted_entries(place), kTestNames);
  for (const std::filesystem::path& site : sites) {
    const std::string name = site.filename().string();
    PictureFolders own = find_picture_folders(site);
    if (!shared.empty() && is_picture_folder(shared / name))
      own.test.append_range(class_folders(sorted_entries(shared / name), place, own));
    add_site(std::move(own.train), name, all.train);
    add_site(std::move(own.test), name, all.test);
    all.left_out.append_range(own.left_out);
  }
  if (!shared.empty() && all.test.empty() && !lacks_class_folders(shared, all.train))
    all.test = class_folders(sorted_entries(shared), place, all);
  if (!all.test.empty()) all.test_place = shared.empty() ? place : shared;
  for (const auto& entry : sorted_entries(all.train_place)) {
    if (!std::ranges::binary_search(sites, entry.path()) && entry.path() != all.test_place)
      record_ignored(entry, all);
  }
  return all;
}

PictureList list_pictures(const std::filesystem::path& folder) { return files_below(folder, {}); }

PictureFolders find_picture_folders(const std::filesystem::path& place) {
  const FolderEntries entries = sorted_entries(place);
  const std::filesystem::path train_part = find_split_folder(entries, kTrainFolders);
  PictureFolders all;
  all.train_place = train_part.empty() ? place : train_part;
  FolderEntries train_entries, others;
  for (const auto& entry : entries) {
    if (entry.path() != train_part)
      (train_part.empty() && find_split_folder({entry}, kTestNames).empty() ? train_entries : others)
          .push_back(entry);
  }
  all.train = class_folders(train_part.empty() ? train_entries : sorted_entries(train_part), place, all);
  find_test_split(others, place, all);
  for (const auto& entry : others) {
    if (entry.path() != all.test_place) record_ignored(entry, all);
  }
  std::erase_if(all.left_out, [&](const auto& file) { return file.lexically_normal() == all.test_table; });
  return all;
}

void warn_of_skipped_files(const std::vector<std::filesystem::path>& files) {
  if (files.empty()) return;
  // The warning names a folder if there is one, or else a picture, or else any file.
  auto weighty = std::ranges::find_if(files, is_picture_folder);
  if (weighty == files.end())
    weighty =
        std::ranges::find_if(files, [](const std::filesystem::path& file) { return is_picture_file(file); });
  log_warning((weighty == files.end() ? files.front() : *weighty).string() +
              (files.size() == 1
                   ? " is"
                   : " and " + std::to_string(files.size() - 1) + " more files or folders are") +
              " left out: not an image, hidden, or outside the folders of the classes");
}

}  // namespace gossamer
