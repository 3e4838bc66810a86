#include "datasets/pictures/label_tables.h"

#include <algorithm>
#include <map>
#include <set>

#include "core/error.h"
#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"
#include "datasets/files/part_names.h"
#include "datasets/tables/table_text.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

// A candidate table of labels. `is_of_folder`: it lies in the pictures' folder or is named after it; any
// other table may describe other images with the same names.
struct LabelTable {
  fs::path file;
  bool is_of_folder = false;
};

std::vector<LabelTable> find_label_tables(const fs::path& folder) {
  const std::string part = in_lower_case(folder.filename().string());
  std::vector<LabelTable> tables;
  std::error_code ignored;
  for (const fs::path& place : {folder, folder / ".."}) {
    std::set<fs::path> files;
    for (const auto& entry : fs::directory_iterator(place.lexically_normal(), ignored))
      files.insert(entry.path());
    for (const fs::path& file : files) {
      const std::string name = file.filename().string(), ending = ending_of(file);
      const auto names_it = [&](std::string_view word) { return has_word(name, word); };
      if ((ending != ".csv" && ending != ".tsv" && ending != ".txt") || name.starts_with('.')) continue;
      const bool is_of_folder = place == folder || names_it(part);
      const bool is_of_other =
          names_it("train") || (!is_of_folder && std::ranges::any_of(kTestNames, names_it) &&
                                names_it("test") != part.starts_with("test"));
      // Skips a competition's sample submission, which has made-up labels.
      if (!is_of_other && !names_it("submission") && !names_it("sample"))
        tables.push_back({file, is_of_folder});
    }
  }
  return tables;
}

// Strips leading zeros: a folder may be named 00016 while the table says 16.
std::string strip_leading_zeros(std::string_view name) {
  while (name.size() > 1 && name.front() == '0') name.remove_prefix(1);
  return plain_text(std::string(name));
}

using LabelRow = std::vector<std::string>;

struct PictureLabelRows {
  LabelRow header;
  std::vector<LabelRow> rows;  // one per picture
};

// Finds each picture's row in the table; not set unless each has exactly one.
std::optional<PictureLabelRows> label_rows_of_pictures(const LabelTable& table, const fs::path& folder,
                                                       const std::vector<std::string>& pictures,
                                                       const std::set<std::string>& trained) {
  constexpr std::uint64_t kMostBytes = 1U << 28U;
  if (std::error_code ignored; fs::file_size(table.file, ignored) > kMostBytes) return std::nullopt;
  std::map<std::string, std::size_t> places;
  for (std::size_t i = 0; i < pictures.size(); ++i) places[fs::path(pictures[i]).stem().string()] = i;
  const std::vector<std::uint8_t> bytes = read_data_file(table.file, kMostBytes);
  const std::string text = plain_text({bytes.begin(), bytes.end()});
  PictureLabelRows found{{}, std::vector<LabelRow>(pictures.size())};
  TableText rows(text);
  for (TableText::Row row; rows.next(row);) {
    if (found.header.empty()) found.header.assign(row.fields.begin(), row.fields.end());
    for (std::size_t column = 0; column < std::min(row.fields.size(), found.header.size()); ++column) {
      std::string name(row.fields[column]);
      std::ranges::replace(name, '\\', '/');
      const fs::path path = name;
      // Numbers match only in a column with "id" in its name; others could match numbered images by chance.
      if (rows.number(name) && !has_word(found.header[column], "id")) continue;
      auto place = places.find(path.filename().string());
      if (place == places.end()) place = places.find(path.stem().string());
      if (place == places.end()) continue;
      const bool is_here = std::ranges::contains(path, folder.filename());
      if (!is_here && (has_word(path.parent_path().string(), "train") ||
                       (!table.is_of_folder && trained.contains(place->first))))
        break;
      if (!found.rows[place->second].empty()) return std::nullopt;
      found.rows[place->second].assign(row.fields.begin(), row.fields.end());
      break;
    }
  }
  if (std::ranges::any_of(found.rows, &LabelRow::empty)) return std::nullopt;
  return found;
}

// Returns the class of each picture; empty unless the column has only classes, and several of them. Bounding
// boxes may follow a class, after a blank.
std::vector<std::size_t> classes_in_column(const PictureLabelRows& table, std::size_t column,
                                           const std::map<std::string, std::size_t>& classes) {
  std::vector<std::size_t> found;
  for (const LabelRow& row : table.rows) {
    if (column >= row.size()) return {};
    auto known = classes.find(strip_leading_zeros(row[column]));
    if (known == classes.end())
      known = classes.find(strip_leading_zeros(row[column].substr(0, row[column].find(' '))));
    if (known == classes.end()) return {};
    found.push_back(known->second);
  }
  return std::ranges::count(found, found.front()) == std::ssize(found) ? std::vector<std::size_t>() : found;
}

std::vector<std::size_t> classes_in_table(const fs::path& file, const PictureLabelRows& table,
                                          const std::vector<ClassFolder>& train) {
  std::map<std::string, std::size_t> classes;
  for (std::size_t i = 0; i < train.size(); ++i)
    classes[strip_leading_zeros(train[i].folder.filename().string())] = i;
  std::set<std::vector<std::size_t>> all, named;
  for (std::size_t column = 0; column < table.header.size(); ++column) {
    std::vector<std::size_t> found = classes_in_column(table, column, classes);
    if (found.empty()) continue;
    const std::string name = in_lower_case(table.header[column]);
    if (name.starts_with("class") || name.starts_with("label")) named.insert(found);
    all.insert(std::move(found));
  }
  if (named.size() == 1) return *named.begin();
  if (all.size() > 1)
    throw FileError(file.string() + ": several columns have classes; name the right one label, and no other");
  return all.empty() ? std::vector<std::size_t>() : *all.begin();
}

}  // namespace

std::optional<TableLabels> labels_from_table(const fs::path& folder, const std::vector<std::string>& pictures,
                                             const std::vector<ClassFolder>& train) {
  const std::vector<LabelTable> tables = find_label_tables(folder);
  if (pictures.empty() || tables.empty()) return std::nullopt;
  std::set<std::string> trained;
  for (const ClassFolder& one : train) {
    for (const std::string& picture : one.pictures) trained.insert(fs::path(picture).stem().string());
  }
  for (const LabelTable& table : tables) {
    const auto rows = label_rows_of_pictures(table, folder, pictures, trained);
    const std::vector<std::size_t> classes =
        rows ? classes_in_table(table.file, *rows, train) : std::vector<std::size_t>();
    if (classes.empty()) continue;
    TableLabels labels{table.file, {}};
    for (const ClassFolder& one : train) labels.classes.push_back({folder / one.folder.filename(), {}});
    for (std::size_t i = 0; i < pictures.size(); ++i)
      labels.classes[classes[i]].pictures.push_back(pictures[i]);
    return labels;
  }
  return std::nullopt;
}

}  // namespace gossamer
