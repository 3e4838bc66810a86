#include "server/keeper/best_files.h"

#include <map>
#include <string>

#include "core/files.h"
#include "core/text/parsing.h"

namespace gossamer {
namespace {

std::filesystem::path best_links_of(const RunFolder& folder) { return folder.checkpoint_dir() / "best"; }

void link_best_files(const std::filesystem::path& from, const std::filesystem::path& to,
                     const RunFolder& folder) {
  std::error_code failed;
  for (const auto& file : std::filesystem::directory_iterator(from, failed)) {
    const std::filesystem::path target = to / file.path().filename();
    if (!target.filename().string().starts_with(folder.best_model().stem().string() + '.') ||
        std::filesystem::equivalent(file, target, failed))
      continue;
    std::filesystem::create_directories(to, failed);
    std::filesystem::create_hard_link(file, temporary_path(target), failed);
    if (!failed) std::filesystem::rename(temporary_path(target), target, failed);
  }
}

}  // namespace

void keep_best_files(const RunFolder& folder, Round round) {
  if (round == 0) return;
  link_best_files(folder.path(), best_links_of(folder) / std::to_string(round), folder);
  std::error_code ignored;
  std::map<Round, std::filesystem::path> others;
  for (const auto& kept : std::filesystem::directory_iterator(best_links_of(folder), ignored))
    others[parse_number<Round>(kept.path().filename().string()).value_or(0)] = kept;
  if (const auto own = others.lower_bound(round); own != others.begin()) others.erase(std::prev(own));
  others.erase(round);
  for (const auto& [other, path] : others) std::filesystem::remove_all(path, ignored);
}

void restore_best_files(const RunFolder& folder, Round round) {
  link_best_files(best_links_of(folder) / std::to_string(round), folder.path(), folder);
}

}  // namespace gossamer
