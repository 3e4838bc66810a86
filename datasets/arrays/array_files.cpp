#include "datasets/arrays/array_files.h"

#include <algorithm>
#include <set>
#include <utility>

#include "core/error.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostNpyBytes = std::uint64_t{1} << 33U;

}  // namespace

ArrayFiles::ArrayFiles(std::filesystem::path place) : place_(std::move(place)) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(place_, ignored)) {
    for (const auto& entry : std::filesystem::directory_iterator(place_, ignored)) add(entry.path());
    if (!files_.empty() || archives_.size() != 1) return;
    place_ = archives_.front();
  }
  in_.open(place_, std::ios::binary);
  members_ = list_zip(place_.string(), in_);
}

void ArrayFiles::add(const std::filesystem::path& file) {
  const bool packed = in_lower_case(file.extension().string()) == ".gz";
  const std::filesystem::path name = packed ? file.stem() : file.filename();
  if (ending_of(name) == ".npz" && !packed) archives_.push_back(file);
  if (ending_of(name) != ".npy") return;
  std::filesystem::path& known = files_[in_lower_case(name.stem().string())];
  if (known.empty() || !packed) known = file;
}

bool ArrayFiles::has(const std::string& name) const {
  return files_.contains(name) || std::ranges::any_of(members_, [&](const ZipMember& member) {
           return in_lower_case(member.name) == name + ".npy";
         });
}

std::vector<std::string> ArrayFiles::names() const {
  std::set<std::string> all;
  for (const auto& file : files_) all.insert(file.first);
  for (const ZipMember& member : members_)
    all.insert(in_lower_case(std::filesystem::path(member.name).stem().string()));
  return {all.begin(), all.end()};
}

std::filesystem::path ArrayFiles::path_of(const std::vector<std::string>& names) const {
  const auto name = std::ranges::find_if(names, [&](const std::string& one) { return files_.contains(one); });
  return name == names.end() ? std::filesystem::path() : files_.at(*name);
}

std::optional<ArrayFile> ArrayFiles::find(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (const auto file = files_.find(name); file != files_.end())
      return ArrayFile{file->second.string(), read_data_file(file->second, kMostNpyBytes)};
    for (const ZipMember& member : members_) {
      if (in_lower_case(member.name) != name + ".npy") continue;
      // An array is replaced by appending another of its name; numpy.load takes the last.
      const auto last = std::ranges::find(members_.rbegin(), members_.rend(), member.name, &ZipMember::name);
      return ArrayFile{place_.string() + "/" + member.name,
                       read_zip_member(place_.string(), in_, *last, kMostNpyBytes)};
    }
  }
  return std::nullopt;
}

ArrayFile ArrayFiles::get(const std::vector<std::string>& names) {
  if (auto array = find(names)) return std::move(*array);
  std::vector<std::string> there;
  there.reserve(members_.size());
  for (const ZipMember& member : members_) there.push_back(member.name);
  throw FileError((place_ / (names.front() + ".npy")).string() + ": no such " +
                  (there.empty() ? "file (nor with .gz)" : "array; the archive has " + joined(there)) +
                  "; data.path names a folder or an archive of numpy.savez with x_train, y_train, x_test and "
                  "y_test; data.inputs names other inputs than x");
}

}  // namespace gossamer
