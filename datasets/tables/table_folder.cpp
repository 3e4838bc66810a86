// Finds the tables among the files of a folder.
#include <zlib.h>

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <string>

#include "core/text/plain_text.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"
#include "datasets/files/part_names.h"
#include "datasets/tables/csv_files.h"
#include "datasets/tables/table_text.h"

namespace gossamer {
namespace {

// The name without its ending and .gz, in lower case.
std::string bare_file_name(const std::filesystem::path& file) {
  const std::string name = in_lower_case(file.filename().string());
  return std::filesystem::path(name.ends_with(".gz") ? name.substr(0, name.size() - 3) : name)
      .stem()
      .string();
}

// Returns whether a file is documentation, a script, settings or a backup.
bool is_non_data_file(const std::filesystem::path& file) {
  constexpr std::array<std::string_view, 8> kNames{"readme",   "license", "licence", "copying",
                                                   "citation", "notes",   "index",   "changelog"};
  constexpr std::array<std::string_view, 19> kEndings{
      ".md", ".rst",   ".names", ".pdf", ".html", ".ini", ".json", ".yaml", ".yml", ".toml",
      ".py", ".ipynb", ".r",     ".sh",  ".log",  ".bak", ".orig", ".key",  ".pub"};
  return file.string().ends_with('~') || std::ranges::contains(kNames, bare_file_name(file)) ||
         std::ranges::contains(kEndings, ending_of(file));
}

CsvFiles find_table_files(const std::filesystem::path& place, bool all_endings) {
  std::error_code ignored;
  if (std::filesystem::is_regular_file(place, ignored)) return {{place}, {}};
  for (const std::string name : {"data.csv", "data.csv.gz"}) {
    if (std::filesystem::exists(place / name, ignored)) return {{place / name}, {}};
  }
  std::set<std::filesystem::path> files;
  // A damaged file with the extension of other tables is kept, so that the reader reports it.
  std::set<std::string> endings{".csv", ".tsv"};
  bool has_csv = false;
  for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
    const std::filesystem::path& file = entry.path();
    const std::string ending = ending_of(file);
    if (file.filename().string().starts_with('.')) continue;
    if (ending != ".csv" && (!entry.is_regular_file(ignored) || is_non_data_file(file))) continue;
    files.insert(file);
    has_csv = has_csv || (ending == ".csv" && bare_file_name(file) != "test");
    if (!endings.contains(ending) && looks_like_table(file)) endings.insert(ending);
  }
  CsvFiles found;
  for (const std::filesystem::path& file : files) {
    const std::string ending = ending_of(file);
    if (!endings.contains(ending)) {
      found.no_tables.push_back(file);
    } else if (has_csv && !all_endings && ending != ".csv") {
      found.beside_csv.push_back(file);
    } else if (bare_file_name(file) == "test") {
      found.test = file;
    } else {
      found.train.push_back(file);
    }
  }
  return found;
}

CsvFiles find_tables_or_sites(const std::filesystem::path& place, bool all_endings) {
  CsvFiles found = find_table_files(place, all_endings);
  if (!found.train.empty()) return found;
  const auto has_one_table = [&](const std::filesystem::path& folder) {
    return training_tables(find_table_files(folder, all_endings).train).size() == 1;
  };
  for (const std::filesystem::path& folder : site_folders(place, has_one_table)) {
    const CsvFiles site = find_table_files(folder, all_endings);
    found.train.push_back(training_tables(site.train).front());
    if (!site.test.empty()) found.site_tests.push_back(site.test);
  }
  return found;
}

}  // namespace

std::string read_first_lines(const std::filesystem::path& file) {
  constexpr unsigned kBytes = 1U << 18U;
  const std::unique_ptr<gzFile_s, int (*)(gzFile)> in(gzopen(file.c_str(), "rb"), gzclose);
  if (!in) return {};
  std::string bytes(kBytes, '\0');
  bytes.resize(static_cast<std::size_t>(std::max(0, gzread(in.get(), bytes.data(), kBytes))));
  const bool is_cut = bytes.size() == kBytes;
  std::string text = plain_text(std::move(bytes));
  if (const std::size_t end = text.rfind('\n'); is_cut && end != std::string::npos) text.resize(end);
  return text;
}

std::vector<std::filesystem::path> test_tables(const CsvFiles& files) {
  if (!files.test.empty()) return {files.test};
  return files.site_tests.empty() ? files.train : files.site_tests;
}

std::vector<std::filesystem::path> training_tables(const std::vector<std::filesystem::path>& files) {
  const auto train = std::ranges::find(files, "train", bare_file_name);
  const bool are_sites = !files.empty() && files.front().parent_path() != files.back().parent_path();
  return train == files.end() || are_sites ? files : std::vector{*train};
}

bool looks_like_table(const std::filesystem::path& file) {
  constexpr int kJudged = 20;
  if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored)) return false;
  const std::string text = read_first_lines(file);
  if (text.contains('\0')) return false;
  TableText rows(text);
  rows.skip_title();
  TableText::Row row;
  if (!rows.next(row) || row.fields.size() < 2) return false;
  const std::size_t width = row.fields.size();
  int alike = 0, judged = 0;
  bool has_number = false;
  for (; judged < kJudged && rows.next(row); ++judged) {
    alike += row.fields.size() == width ? 1 : 0;
    for (const std::string_view field : row.fields) has_number = has_number || rows.number(field);
  }
  // Equal field counts do not suffice, since lines of prose may have equally many words.
  return judged > 0 && alike * 10 >= judged * 9 && (has_number || (rows.separator() != ' ' && judged > 3));
}

CsvFiles find_csv_files(const std::filesystem::path& place) { return find_tables_or_sites(place, false); }

CsvFiles find_tables(const std::filesystem::path& place) { return find_tables_or_sites(place, true); }

}  // namespace gossamer
