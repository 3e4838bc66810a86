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

ArrayFiles::ArrayFiles(std::filesystem::path place, bool reads_whole)
    : place_(std::move(place)), reads_whole_(reads_whole) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(place_, ignored)) {
    for (const auto& entry : std::filesystem::directory_iterator(place_, ignored)) add(entry.path());
    if (!files_.empty() || archives_.size() != 1) return;
    place_ = archives_.front();
  }
  in_.open(place_, std::ios::binary);
  members_ = list_zip(place_.string(), in_);
  for (const ZipMember& member : members_) {
    const std::string name = in_lower_case(member.name);
    if (name.ends_with(".npy")) names_.insert(name.substr(0, name.rfind('.')));
  }
}

void ArrayFiles::add(const std::filesystem::path& file) {
  const bool packed = in_lower_case(file.extension().string()) == ".gz";
  const std::filesystem::path name = packed ? file.stem() : file.filename();
  if (name.string().starts_with("._")) return;  // macOS's attributes of a file
  if (ending_of(name) == ".npz" && !packed) archives_.push_back(file);
  if (ending_of(name) != ".npy") return;
  std::filesystem::path& known = files_[*names_.insert(in_lower_case(name.stem().string())).first];
  if (known.empty() || !packed) known = file;
}

std::string ArrayFiles::stored_name(const std::string& name) const {
  const bool is_x = name.starts_with("x_");
  if (names_.contains(name) || (!is_x && !name.starts_with("y_"))) return name;
  const std::string other = name.substr(2) + (is_x ? "_images" : "_labels");
  return names_.contains(other) && !names_.contains("x") ? other : name;
}

bool ArrayFiles::has(const std::string& name) const { return names_.contains(stored_name(name)); }

std::vector<std::string> ArrayFiles::names_except(const std::vector<std::string>& used) const {
  std::set<std::string> others = names_;
  for (const std::string& name : used) others.erase(stored_name(name));
  return {others.begin(), others.end()};
}

std::vector<std::filesystem::path> ArrayFiles::archives() const {
  if (!files_.empty() || archives_.size() < 2) return {};
  std::vector<std::filesystem::path> sorted = archives_;
  std::ranges::sort(sorted);
  return sorted;
}

std::filesystem::path ArrayFiles::path_of(const std::vector<std::string>& names) const {
  for (const std::string& name : names) {
    if (const auto file = files_.find(stored_name(name)); file != files_.end() && !reads_whole_)
      return file->second;
  }
  return {};
}

std::optional<ArrayFile> ArrayFiles::find(const std::vector<std::string>& names) {
  for (const std::string& wanted : names) {
    const std::string name = stored_name(wanted);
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
