#include "datasets/arrays/token_layouts.h"

#include <algorithm>
#include <array>
#include <set>
#include <span>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "datasets/files/data_file.h"
#include "datasets/files/part_names.h"

namespace gossamer {
namespace {

using Paths = std::vector<std::filesystem::path>;

// Removes the token files of one part, such as "train", from `files`, and returns them.
Paths extract_split_files(std::set<std::filesystem::path>& files, std::string_view part) {
  Paths found;
  for (const char* ending : {".npy", ".bin"}) {
    const auto whole = std::ranges::find(files, std::filesystem::path(std::string(part) + ending),
                                         &std::filesystem::path::filename);
    if (whole != files.end()) return {files.extract(whole).value()};
  }
  for (const std::filesystem::path& file : files) {
    if (file.extension() == ".bin" && has_word(file.stem().string(), part)) found.push_back(file);
  }
  for (const std::filesystem::path& file : found) files.erase(file);
  return found;
}

TokenFiles find_parts(const std::filesystem::path& place) {
  std::error_code ignored;
  if (std::filesystem::is_regular_file(place, ignored)) return {{place}, {}, {}};
  std::set<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(place, ignored)) {
    const std::filesystem::path& file = entry.path();
    if ((ending_of(file) == ".npy" || ending_of(file) == ".bin") &&
        !file.filename().string().starts_with('.'))
      files.insert(file);
  }
  TokenFiles found{extract_split_files(files, "train"), {}, {}};
  for (const std::string_view name : kTestNames) {
    if (found.test.empty()) found.test = extract_split_files(files, name);
  }
  found.others.assign(files.begin(), files.end());
  return found;
}

}  // namespace

TokenFiles find_token_files(const std::filesystem::path& place) {
  TokenFiles found = find_parts(place);
  if (!found.train.empty()) return found;
  const auto is_part = [](const std::filesystem::path& file) { return is_part_name(file.stem().string()); };
  if (found.others.size() > 1 && std::ranges::none_of(found.others, is_part)) {
    found.train = std::exchange(found.others, {});
    for (const std::filesystem::path& file : found.train) found.sites[file] = file.stem().string();
    return found;
  }
  for (const auto& folder :
       site_folders(place, [](const auto& one) { return !find_parts(one).train.empty(); })) {
    const TokenFiles site = find_parts(folder);
    found.train.append_range(site.train);
    found.test.append_range(site.test);
    found.others.append_range(site.others);
    for (const Paths* part : {&site.train, &site.test}) {
      for (const std::filesystem::path& file : *part) found.sites[file] = folder.filename().string();
    }
  }
  return found;
}

std::optional<TokenHeader> read_token_header(const std::filesystem::path& file) {
  constexpr std::uint32_t kOfGpt2 = 20240520, kOfLlama3 = 20240801;
  const InputFile in(file);
  std::array<std::uint32_t, 3> head{};  // mark, version, tokens
  if (in.size() < TokenHeader::kBytes) return std::nullopt;
  in.read(0, std::as_writable_bytes(std::span(head)));
  if (head[0] != kOfGpt2 && head[0] != kOfLlama3) return std::nullopt;
  const std::uint64_t each = head[0] == kOfGpt2 ? 2 : 4, expected = TokenHeader::kBytes + each * head[2];
  if (in.size() != expected)
    throw FileError(file.string() + ": has " + std::to_string(in.size()) + " bytes, but its header's " +
                    std::to_string(head[2]) + " tokens need " + std::to_string(expected));
  return TokenHeader{each == 2 ? "uint16" : "uint32"};
}

// Tries each width: at the true one, a token's upper half begins with a smaller byte, on average, than its
// lower half.
std::optional<std::string> likely_token_type(const std::filesystem::path& file) {
  if (const auto header = read_token_header(file)) return header->type;
  const InputFile in(file);
  std::vector<std::uint8_t> bytes(std::min<std::uint64_t>(in.size(), 1 << 16) / 8 * 8);
  in.read(0, std::as_writable_bytes(std::span(bytes)));
  for (const auto& [half, type] : {std::pair{4U, "int64"}, {2U, "uint32"}, {1U, "uint16"}}) {
    std::array<double, 2> sums{};
    for (std::size_t i = 0; i < bytes.size(); i += half) sums[i / half % 2] += bytes[i];
    // A vocabulary of 50,000 fills most of the upper byte, so uint16 gets a looser limit, given many tokens.
    const double most = half == 1 && bytes.size() >= 4096 ? 0.85 : 0.25;
    if (sums[1] < most * sums[0]) return type;
  }
  return std::nullopt;
}

}  // namespace gossamer
