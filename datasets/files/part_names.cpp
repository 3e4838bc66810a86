#include "datasets/files/part_names.h"

#include <algorithm>
#include <cctype>

#include "core/logging.h"
#include "core/text/text.h"
#include "core/text/words.h"

namespace gossamer {

bool has_word(std::string_view name, std::string_view word) {
  std::string words = ' ' + in_lower_case(name) + ' ';
  std::ranges::replace_if(
      words, [](unsigned char c) { return std::isalpha(c) == 0; }, ' ');
  return words.contains(' ' + std::string(word) + ' ');
}

bool is_part_name(std::string_view name) {
  return in_lower_case(name).starts_with("train") || has_word(name, "train") ||
         std::ranges::any_of(kTestNames, [&](std::string_view word) { return has_word(name, word); });
}

bool is_site_name(std::string_view name) {
  constexpr auto kIds = std::to_array<std::string_view>({"id", "name", "code", "no", "number"});
  constexpr auto kSites = std::to_array<std::string_view>(
      {"site", "hospital", "clinic", "center", "centre", "client", "institution", "facility", "silo"});
  std::vector<std::string> words = words_of(name);
  if (words.size() == 2 && std::ranges::contains(kIds, words[1])) words.pop_back();
  return words.size() == 1 && std::ranges::contains(kSites, words[0]);
}

std::vector<std::filesystem::path> plain_subfolders(const std::filesystem::path& place) {
  std::vector<std::filesystem::path> folders;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
    const std::string name = in_lower_case(entry.path().filename().string());
    const bool is_part = name == "train" || name == "training" || std::ranges::contains(kTestNames, name);
    if (entry.is_directory(ignored) && !name.starts_with('.') && name != "__macosx" && !is_part)
      folders.push_back(entry.path());
  }
  std::ranges::sort(folders);
  return folders;
}

std::vector<std::filesystem::path> site_folders(
    const std::filesystem::path& place, const std::function<bool(const std::filesystem::path&)>& has_data) {
  std::vector<std::filesystem::path> sites = plain_subfolders(place);
  std::erase_if(sites, std::not_fn(has_data));
  const auto is_part = [](const std::filesystem::path& site) {
    return in_lower_case(site.filename().string()).contains("train");
  };
  if (sites.size() < 2 || std::ranges::any_of(sites, is_part)) sites.clear();
  return sites;
}

void warn_of_unused_data(const std::vector<std::string>& names, const std::string& used) {
  constexpr std::ptrdiff_t kMostNamed = 4;
  if (names.empty()) return;
  const std::ptrdiff_t more = std::max<std::ptrdiff_t>(0, std::ssize(names) - kMostNamed);
  log_warning(joined({names.begin(), names.end() - more}) +
              (more > 0 ? " and " + std::to_string(more) + " more" : "") + ": not used; " + used);
}

}  // namespace gossamer
