#include "datasets/partitions/partition_file.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "core/error.h"
#include "core/text/parsing.h"
#include "core/text/text.h"
#include "datasets/files/data_file.h"

namespace gossamer {
namespace {

// A list of numbers, and the keys or positions that lead to it.
struct IndexList {
  std::vector<std::string> path;
  PartitionFile::Indices indices;
};

// Handles the events of the JSON parser, whose own tree would hide a repeated key, and take much more memory.
class IndexListReader {
 public:
  explicit IndexListReader(std::string_view file) : file_(file) {}

  std::vector<IndexList> lists;

  bool null() { return on_other("null"); }
  bool boolean(bool) { return on_other("true or false"); }
  bool binary(const nlohmann::json::binary_t&) { return on_other("bytes"); }
  bool string(const std::string& text) {
    const auto index = parse_number<std::uint32_t>(text);
    return index ? on_number(*index) : on_other(shown(text));
  }
  bool number_integer(std::int64_t value) { return on_number(static_cast<double>(value)); }
  bool number_unsigned(std::uint64_t value) { return on_number(static_cast<double>(value)); }
  bool number_float(double value, const std::string&) { return on_number(value); }
  bool start_object(std::size_t) { return open(false); }
  bool start_array(std::size_t) { return open(true); }
  bool key(const std::string& name) {
    open_.back().key = name;
    return true;
  }
  bool end_object() {
    open_.pop_back();
    return true;
  }
  bool end_array() {
    Level level = std::move(open_.back());
    open_.pop_back();
    if (level.children > 0 && !level.indices.empty()) refuse("a list has both indices and lists");
    if (level.children == 0) lists.push_back({path(), std::move(level.indices)});
    if (lists.size() > kMostLists) refuse("over " + std::to_string(kMostLists) + " lists");
    return true;
  }
  bool parse_error(std::size_t offset, const std::string&, const nlohmann::detail::exception&) {
    refuse_file(file_, offset, "not JSON from here on; json.dump() writes it from lists of Python's int");
  }

 private:
  static constexpr std::size_t kMostLists = 4'000'000;

  struct Level {
    bool is_list = false;
    std::size_t children = 0;
    std::string key{};  // the latest child's
    PartitionFile::Indices indices{};
  };

  [[noreturn]] void refuse(const std::string& reason) const {
    throw FileError(std::string(file_) + ": " + reason + "; expected a list of indices per client");
  }

  std::vector<std::string> path() const {
    std::vector<std::string> keys;
    keys.reserve(open_.size());
    for (const Level& level : open_) keys.push_back(level.key);
    return keys;
  }

  bool open(bool is_list) {
    if (open_.size() == 3) refuse("nested too deeply");
    if (!open_.empty() && open_.back().is_list) open_.back().key = std::to_string(open_.back().children++);
    open_.push_back({is_list});
    return true;
  }

  // Outside of lists, such values are remarks, like the seed.
  bool on_other(const std::string& what) const {
    if (!open_.empty() && open_.back().is_list) refuse(what + " is not an index");
    return true;
  }

  bool on_number(double value) {
    if (!(value >= 0 && value < UINT32_MAX) || value != std::floor(value)) return on_other(shortest(value));
    if (!open_.empty() && open_.back().is_list)
      open_.back().indices.push_back(static_cast<std::uint32_t>(value));
    return true;
  }

  std::string_view file_;
  std::vector<Level> open_;
};

std::string json_of_indices(const PartitionFile::Indices& indices) { return nlohmann::json(indices).dump(); }

std::string json_of_clients(const std::vector<std::string>& names,
                            const std::vector<PartitionFile::Indices>& lists) {
  std::vector<std::string> lines;
  lines.reserve(lists.size());
  for (std::size_t i = 0; i < lists.size(); ++i) {
    lines.push_back("    " +
                    nlohmann::json(names[i]).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace) +
                    ": " + json_of_indices(lists[i]));
  }
  return "{\n" + joined(lines, ",\n") + "\n  }";
}

}  // namespace

PartitionFile parse_partition_file(std::string_view file, std::string_view text) {
  IndexListReader reader(file);
  nlohmann::json::sax_parse(text, &reader, nlohmann::json::input_format_t::json, /*strict=*/true,
                            /*ignore_comments=*/true);
  const auto refuse = [&](const std::string& reason) { throw FileError(std::string(file) + ": " + reason); };
  const auto is_part = [](const std::string& key) { return key == "train" || key == "test"; };
  PartitionFile found;
  std::map<std::string, PartitionFile::Indices> tests;
  std::set<std::vector<std::string>> seen;
  for (auto& [path, indices] : reader.lists) {
    const std::string place = shown(joined(path, "."));
    if (path.size() == 1 && path[0] != "held_out" && !is_part(path[0])) path.insert(path.begin(), "train");
    if (path.size() == 2 && !is_part(path[0]) && is_part(path[1])) std::swap(path[0], path[1]);
    if (!seen.insert(path).second) refuse(place + " stands twice");
    if (path.size() == 1 && path[0] == "held_out") {
      found.held_out = std::move(indices);
    } else if (path.size() != 2 || !is_part(path[0]) || path[1].empty()) {
      if (!indices.empty())
        refuse("the list at " + place +
               " is no client's; expected one per client, alone or under train and test");
    } else if (path[0] == "test") {
      tests[path[1]] = std::move(indices);
    } else {
      found.names.push_back(path[1]);
      found.train.push_back(std::move(indices));
    }
  }
  if (std::ranges::all_of(found.train, &PartitionFile::Indices::empty))
    refuse("has no indices; expected a list of them per client");
  if (std::ranges::all_of(tests, [](const auto& test) { return test.second.empty(); })) return found;
  for (const std::string& name : found.names) {
    auto test = tests.extract(name);
    found.test.push_back(test ? std::move(test.mapped()) : PartitionFile::Indices());
  }
  if (!tests.empty())
    refuse("client " + shown(tests.begin()->first) + " has a list in test, and none in train");
  return found;
}

std::string to_json(const PartitionFile& partition) {
  std::string text = "{\n  \"train\": " + json_of_clients(partition.names, partition.train);
  if (!partition.test.empty()) text += ",\n  \"test\": " + json_of_clients(partition.names, partition.test);
  if (partition.held_out) text += ",\n  \"held_out\": " + json_of_indices(*partition.held_out);
  return text + "\n}\n";
}

}  // namespace gossamer
