#include "datasets/pictures/picture_table.h"

#include <algorithm>
#include <cmath>
#include <format>
#include <optional>
#include <ranges>
#include <set>

#include "core/error.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "core/text/words.h"
#include "datasets/files/data_file.h"
#include "datasets/files/part_names.h"
#include "datasets/pictures/formats/raster.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"
#include "datasets/tables/table_header.h"
#include "datasets/tables/table_reading.h"

namespace gossamer {
namespace {

bool has_any_word(std::string_view heading, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(words_of(heading),
                             [&](const std::string& word) { return std::ranges::contains(words, word); });
}

// Finds the files that a table names, which may lack their folder and their ending.
class PictureFinder {
 public:
  explicit PictureFinder(const std::filesystem::path& table) : table_(table) {
    const std::filesystem::path folder = table.has_parent_path() ? table.parent_path() : ".";
    folders_ = {folder, folder / "..", folder / table.stem(), folder / ".." / table.stem()};
    near_ = folders_.size();
    std::error_code ignored;
    for (const auto& place : {folder, folder / ".."}) {
      for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
        if (entry.is_directory(ignored) && !std::filesystem::equivalent(entry, folder, ignored))
          folders_.push_back(entry);
      }
    }
    std::sort(folders_.begin() + static_cast<std::ptrdiff_t>(near_), folders_.end());
  }

  // Returns the file, or "" if there is none. With `checks`, throws FileError if several folders have one.
  std::string find(std::string_view written, bool checks = false) {
    std::string name(written);
    std::ranges::replace(name, '\\', '/');
    if (std::string file = file_in(folders_[last_], name); !file.empty()) return file;
    std::string found;
    for (std::size_t i = 0; i < folders_.size() && (found.empty() || (checks && last_ >= near_)); ++i) {
      const std::string file = file_in(folders_[i], name);
      if (file.empty()) continue;
      if (std::error_code ignored; !found.empty() && !std::filesystem::equivalent(file, found, ignored))
        throw FileError(std::format("{}: {} may be {} or {}; put the table into the folder of its images",
                                    table_.string(), shown(written), found, file));
      found = file;
      last_ = i;
    }
    return found;
  }

 private:
  std::string file_in(const std::filesystem::path& folder, const std::string& name) {
    std::error_code ignored;
    for (const char*& ending : endings_) {
      const std::filesystem::path file = folder / (name + ending);
      if (!std::filesystem::is_regular_file(file, ignored) || !is_picture_file(file)) continue;
      std::swap(ending, endings_.front());  // the next file most likely has it too
      return file.string();
    }
    return "";
  }

  std::vector<const char*> endings_{"",     ".jpg",  ".png", ".jpeg", ".JPEG", ".JPG",
                                    ".tif", ".tiff", ".bmp", ".webp", ".pgm",  ".ppm"};
  std::filesystem::path table_;
  std::vector<std::filesystem::path> folders_;  // the first `near_` of them have priority
  std::size_t near_ = 0, last_ = 0;
};

struct PictureColumn {
  std::size_t at = 0;
  std::filesystem::path example;  // the file of an early row
};

std::optional<PictureColumn> find_picture_column(const std::filesystem::path& table) {
  constexpr int kTriedRows = 3;
  const std::string text = read_first_lines(table);
  TableText rows(text);
  rows.skip_title();
  TableText::Row row;
  if (!rows.next(row)) return std::nullopt;
  const std::vector<std::string> headings(row.fields.begin(), row.fields.end());
  std::optional<PictureFinder> finder;
  for (int tried = 0; tried < kTriedRows && rows.next(row); ++tried) {
    for (std::size_t i = 0; i < std::min(headings.size(), row.fields.size()); ++i) {
      // A number could name a picture in some folder by chance.
      const bool may_name =
          has_any_word(headings[i], {"image", "img", "picture", "photo", "file", "filename", "path"}) &&
          !rows.number(row.fields[i]);
      if (!may_name && !has_picture_ending(row.fields[i])) continue;
      if (!finder) finder.emplace(table);
      if (std::string file = finder->find(row.fields[i]); !file.empty()) return PictureColumn{i, file};
    }
  }
  return std::nullopt;
}

// Returns whether a folder's pictures are sorted into classes, so that a table in it only describes them.
bool has_class_folders(const std::filesystem::path& place, const std::filesystem::path& listed) {
  std::error_code ignored;
  const bool is_inside = !std::filesystem::relative(listed, place, ignored).string().starts_with("..");
  return plain_subfolders(place / "train").size() > 1 || (is_inside && plain_subfolders(place).size() > 1);
}

// Returns "train" or one of kTestNames if the field names such a part, and otherwise "".
std::string part_named_by(std::string_view field) {
  const std::string name = in_lower_case(plain_text(std::string(field)));
  if (name == "train" || name == "training") return "train";
  return std::ranges::contains(kTestNames, name) ? name : "";
}

// The columns of a table of pictures.
class PictureColumns {
 public:
  PictureColumns(std::string file, TableText rows, std::size_t pictures, const PictureLayout& layout)
      : file_(std::move(file)) {
    TableText::Row row;
    if (!rows.next(row) || pictures >= row.fields.size())
      throw FileError(file_ + ": has no column of images");
    has_header = !has_picture_ending(row.fields[pictures]);
    for (const std::string_view field : row.fields)
      headings.push_back(has_header ? std::string(field) : std::to_string(headings.size() + 1));
    std::vector<std::size_t> others;
    for (std::size_t i = 0; i < headings.size(); ++i) {
      if (i != pictures && !headings[i].empty()) others.push_back(i);
    }
    find_split(rows, others);
    if (!layout.owner.empty() && (!layout.is_test || find(layout.owner)))
      owner = require("data.client_column", layout.owner);
    std::erase_if(others, [&](std::size_t i) {
      const bool is_likely =
          is_site_name(headings[i]) || has_any_word(headings[i], {"owner", "user", "writer"});
      if (is_likely && likely_owner.empty()) likely_owner = headings[i];
      return is_likely || i == owner || i == split;
    });
    label = layout.label.empty() ? guess_label(others) : require("data.label", layout.label);
  }

  std::vector<std::string> headings;
  bool has_header = false;
  std::size_t label = 0;
  std::optional<std::size_t> owner, split;
  std::string test_part;  // the value of `split` that marks test rows
  std::string likely_owner;

 private:
  std::optional<std::size_t> find(const std::string& name) const {
    const auto found = std::ranges::find(headings, plain_column_name(name), plain_column_name);
    if (found != headings.end()) return found - headings.begin();
    const std::size_t number = parse_number<std::size_t>(name).value_or(0);
    return number >= 1 && number <= headings.size() ? std::optional(number - 1) : std::nullopt;
  }

  std::size_t require(const std::string& key, const std::string& name) const {
    if (const auto found = find(name)) return *found;
    throw ConfigError(key + " = " + name + ": " + file_ + " has no such column; expected one of " +
                      joined(headings));
  }

  // Finds a column with train, test and the like in most rows.
  void find_split(TableText& rows, std::vector<std::size_t> candidates) {
    constexpr std::int64_t kMostOthers = 10;
    std::vector<std::set<std::string>> parts(headings.size());
    std::vector<std::int64_t> lead(headings.size());  // of the parts over other values
    for (TableText::Row row; !candidates.empty() && rows.next(row);) {
      std::erase_if(candidates, [&](std::size_t i) {
        const std::string part = i < row.fields.size() ? part_named_by(row.fields[i]) : "";
        parts[i].insert(part);
        return (lead[i] += part.empty() ? -1 : 1) < -kMostOthers;
      });
    }
    const auto found = std::ranges::find_if(
        candidates, [&](std::size_t i) { return lead[i] > 0 && parts[i].contains("train"); });
    if (found == candidates.end()) return;
    split = *found;
    const auto* const test = std::ranges::find_if(
        kTestNames, [&](std::string_view name) { return parts[*split].contains(std::string(name)); });
    if (test != kTestNames.end()) test_part = *test;
  }

  std::size_t guess_label(const std::vector<std::size_t>& others) const {
    std::vector<std::size_t> named = others;
    std::erase_if(named, [&](std::size_t i) {
      return !has_any_word(headings[i], {"label", "labels", "class", "target"});
    });
    if (named.empty()) named = others;
    if (named.size() == 1) return named.front();
    std::vector<std::string> names;
    names.reserve(named.size());
    for (const std::size_t i : named) names.push_back(headings[i]);
    // FedScale has each label twice, as label_name and label_id.
    if (names == std::vector<std::string>{"label_name", "label_id"}) return named.back();
    throw ConfigError(file_ + (names.empty() ? ": has images, but no column of labels"
                                             : ": the images' label may be in column " +
                                                   joined(names, " or ") + "; name it with --data.label"));
  }

  std::string file_;
};

PictureColumn require_picture_column(const std::filesystem::path& table) {
  if (auto column = find_picture_column(table)) return std::move(*column);
  throw FileError(table.string() +
                  ": no column names images that lie in its folder, its parent, or a folder in these");
}

// Not plain_text(), which would change the letters of files' names.
std::string text_of_table(const std::filesystem::path& table) {
  const std::vector<std::uint8_t> bytes = read_table_file(table);
  return decoded_text({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

void add_picture_table(const std::filesystem::path& table, const PictureLayout& layout, PictureSet& set) {
  PictureFinder finder(table);
  parse_picture_table(
      table.string(), text_of_table(table), require_picture_column(table).at, layout,
      [&](std::string_view name) { return finder.find(name, /*checks=*/true); }, set);
}

}  // namespace

void parse_picture_table(const std::string& file, std::string_view text, std::size_t pictures,
                         const PictureLayout& layout,
                         const std::function<std::string(std::string_view)>& locate, PictureSet& set) {
  TableText rows(text);
  rows.skip_title();
  const PictureColumns columns(file, rows, pictures, layout);
  set.label = columns.headings[columns.label];
  set.likely_owner = columns.likely_owner;
  std::int64_t unused = 0;
  TableText::Row row;
  if (columns.has_header) rows.next(row);
  while (rows.next(row)) {
    if (repeats_header(rows, columns.headings, row.fields)) continue;
    const auto refuse = [&](const std::string& reason) {
      refuse_file(file, row.offset, "line " + std::to_string(row.line) + ": " + reason);
    };
    if (row.fields.size() != columns.headings.size())
      refuse(std::to_string(row.fields.size()) + " fields; expected " +
             std::to_string(columns.headings.size()) + " as above");
    const auto name_in = [&](std::size_t i) {
      const bool is_error =
          row.fields[i].starts_with('#') && is_missing_number(row.fields[i]);  // of a spreadsheet
      if (is_missing(row.fields[i]) || is_error) refuse("no value in column " + columns.headings[i]);
      return plain_category(plain_text(std::string(row.fields[i])), rows.number(row.fields[i]));
    };
    const std::string split = columns.split ? part_named_by(row.fields[*columns.split]) : "train";
    if (split.empty())
      refuse(shown(row.fields[*columns.split]) + "; expected train, val or test, as in the other rows");
    const auto place = static_cast<std::uint32_t>(set.rows++);
    if (split != "train" && split != columns.test_part) {
      ++unused;
      continue;
    }
    if (const auto number = rows.number(row.fields[columns.label]); number && *number != std::floor(*number))
      refuse("label " + shown(row.fields[columns.label]) +
             "; expected a class. To learn numbers, save the images as arrays");
    PicturePart& part = split == "train" ? set.train : set.test;
    part.places.push_back(place);
    if (part.files.empty()) part.place = file;
    part.files.push_back(locate(row.fields[pictures]));
    if (part.files.back().empty()) refuse("no such image: " + shown(row.fields[pictures]));
    part.classes.add(name_in(columns.label));
    if (columns.owner) part.owners.add(name_in(*columns.owner));
  }
  if (unused > 0)
    set.warnings.push_back(file + ": " + std::to_string(unused) + " rows are not used, since column " +
                           columns.headings[*columns.split] + " has neither train nor " + columns.test_part);
}

CsvFiles find_picture_tables(const std::filesystem::path& place) {
  CsvFiles tables = find_tables(place);
  tables.train = training_tables(tables.train);
  const auto column = tables.train.empty() ? std::nullopt : find_picture_column(tables.train.front());
  if (!column || (equivalent(absolute(tables.train.front()).parent_path(), place) &&
                  has_class_folders(place, column->example)))
    return {};
  return tables;
}

std::vector<std::string> pictures_listed_in(const std::filesystem::path& table) {
  const std::size_t column = require_picture_column(table).at;
  const std::string text = text_of_table(table);
  TableText rows(text);
  rows.skip_title();
  PictureFinder finder(table);
  std::vector<std::string> files;
  TableText::Row row;
  for (bool is_first = true; rows.next(row); is_first = false) {
    const std::string_view name = column < row.fields.size() ? row.fields[column] : "";
    if (is_first && !has_picture_ending(name)) continue;
    if (files.emplace_back(finder.find(name, /*checks=*/true)).empty())
      refuse_file(table.string(), row.offset,
                  "line " + std::to_string(row.line) + ": no such image: " + shown(name));
  }
  return files;
}

PictureSet read_picture_tables(const CsvFiles& tables, const PictureLayout& layout) {
  PictureSet set;
  const PictureColumn first = require_picture_column(tables.train.front());
  for (const std::filesystem::path& table : tables.train | std::views::drop(1)) {
    if (std::error_code ignored; equivalent(require_picture_column(table).example, first.example, ignored))
      throw FileError(tables.train.front().string() + " and " + table.string() +
                      " list the same images; give one of them as the data");
  }
  for (const std::filesystem::path& table : tables.train) {
    add_picture_table(table, layout, set);
    if (tables.train.size() == 1 || !layout.owner.empty()) continue;
    const bool has_folder = tables.train.front().parent_path() != tables.train.back().parent_path();
    const std::string site = has_folder ? table.parent_path().filename().string() : site_name(table);
    for (PicturePart* part : {&set.train, &set.test})
      part->owners.add(site, part->files.size() - part->owners.numbers.size());
  }
  set.train.classes.sort(/*by_value=*/true);
  if (!layout.owner.empty()) set.train.owners.sort(/*by_value=*/true);
  if (tables.test.empty() || !set.test.files.empty()) return set;
  PictureLayout of_tests = layout;
  of_tests.label = set.label;
  of_tests.is_test = true;
  PictureSet tests;
  try {
    add_picture_table(tables.test, of_tests, tests);
    set.test = std::move(tests.train);
    set.test.places.clear();
  } catch (const ConfigError&) {
    set.warnings.push_back(tables.test.string() + ": not used, since it has no column " + set.label);
  }
  return set;
}

}  // namespace gossamer
