#include "datasets/splits/file_split.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <span>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/text/plain_text.h"
#include "datasets/files/data_file.h"
#include "datasets/splits/held_out.h"

namespace gossamer {
namespace {

// Turns the file's indices into those of a set, which lacks the examples that a reader has left out.
class IndexClaims {
 public:
  IndexClaims(std::string file, const LabelledExamples& examples, std::string part)
      : file_(std::move(file)),
        part_(std::move(part)),
        places_(examples.places),
        is_taken_(static_cast<std::size_t>(places_.empty() ? examples.set->size() : examples.stored)) {}

  // Appends the set's examples at `indices` to `chosen`. `whose` is for messages.
  void take(std::span<const std::uint32_t> indices, const std::string& whose,
            std::vector<std::uint32_t>& chosen) {
    for (const std::uint32_t index : indices) {
      if (index >= is_taken_.size() || is_taken_[index])
        throw FileError(file_ + ": index " + std::to_string(index) + " of " + whose +
                        (index < is_taken_.size()
                             ? " stands twice; an example has one client, and is either trained or tested on"
                             : " is too large; the data has " + std::to_string(is_taken_.size()) + ' ' +
                                   part_ + " examples, counted from 0"));
      is_taken_[index] = true;
      const auto found = std::ranges::lower_bound(places_, index);
      if (places_.empty()) {
        chosen.push_back(index);
      } else if (found != places_.end() && *found == index) {
        chosen.push_back(static_cast<std::uint32_t>(found - places_.begin()));
      } else {
        ++skipped_;
      }
    }
  }

  // Like take() for each client's list. Returns the client of each appended example.
  std::vector<std::int32_t> take_all(const std::vector<PartitionFile::Indices>& lists,
                                     const std::vector<std::string>& names,
                                     std::vector<std::uint32_t>& chosen) {
    std::vector<std::int32_t> clients;
    for (std::size_t client = 0; client < lists.size(); ++client) {
      take(lists[client], "client " + shown(names[client]), chosen);
      clients.resize(chosen.size(), static_cast<std::int32_t>(client));
    }
    return clients;
  }

  std::int64_t skipped() const { return skipped_; }

 private:
  std::string file_, part_;
  std::vector<std::uint32_t> places_;
  std::vector<bool> is_taken_;
  std::int64_t skipped_ = 0;  // indices of examples that the set lacks
};

// Gives each test example the client that lists it, or else an owner without a name.
void assign_test_examples(const std::string& path, const PartitionFile& file, const char* part,
                          LabelledExamples& test) {
  std::vector<std::uint32_t> listed;
  const auto clients = IndexClaims(path, test, part).take_all(file.test, file.names, listed);
  test.owner_names = file.names;
  test.owner_names.emplace_back();
  test.owners.assign(static_cast<std::size_t>(test.set->size()),
                     static_cast<std::int32_t>(file.names.size()));
  for (const auto& [example, client] : std::views::zip(listed, clients)) test.owners[example] = client;
}

PartitionFile::Indices held_out_of(const std::string& path, const PartitionFile& file) {
  PartitionFile::Indices tested = file.test | std::views::join | std::ranges::to<std::vector>();
  if (!file.held_out) return tested;
  PartitionFile::Indices held = *file.held_out;
  std::ranges::sort(held);
  const auto other = std::ranges::find_if(
      tested, [&](std::uint32_t index) { return !std::ranges::binary_search(held, index); });
  if (other != tested.end())
    throw FileError(path + ": index " + std::to_string(*other) + " is in test, but not in held_out");
  return *file.held_out;
}

}  // namespace

PartitionFile partition_of(const FederatedData& data) {
  const std::shared_ptr<const ExamplePlaces> places = data.source().places;
  const auto place_of = [](const std::vector<std::uint32_t>& all, std::uint32_t i) {
    return all.empty() ? i : all[i];
  };
  PartitionFile file;
  for (ClientId client = 0; client < data.clients(); ++client) {
    const std::string name = data.name_of(client);
    file.names.push_back(name.empty() ? std::to_string(client) : name);
    PartitionFile::Indices& own = file.train.emplace_back();
    for (const std::uint32_t i : places->division->of(client)) own.push_back(place_of(places->train, i));
  }
  if (!places->test_clients.empty()) file.test.resize(file.train.size());
  for (std::uint32_t i = 0; i < places->test_clients.size(); ++i) {
    if (const std::int32_t client = places->test_clients[i]; client >= 0)
      file.test[static_cast<std::size_t>(client)].push_back(place_of(places->test, i));
  }
  if (places->is_held_out) file.held_out = places->test;
  return file;
}

std::optional<PartitionFile> read_partition_file(const Options& options) {
  constexpr std::uint64_t kMostPartitionBytes = 1U << 30U;
  if (options.text("data.partition") != "file") return std::nullopt;
  const std::string& path = options.text("data.partition_file");
  if (path.empty())
    throw ConfigError(
        "data.partition = file: data.partition_file is not set; give the JSON file, or this process's copy "
        "of it");
  const std::vector<std::uint8_t> bytes = read_data_file(path, kMostPartitionBytes);
  const std::string text = decoded_text({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  return parse_partition_file(path, text);
}

bool names_owners(const PartitionFile& file, const LabelledExamples& examples) {
  const std::set<std::string> owners(examples.owner_names.begin(), examples.owner_names.end());
  return std::ranges::all_of(file.names, [&](const std::string& name) { return owners.contains(name); });
}

bool has_plain_ids(const PartitionFile& file) {
  return std::ranges::all_of(std::views::enumerate(file.names), [](const auto& client) {
    return std::get<1>(client) == std::to_string(std::get<0>(client));
  });
}

void divide_by_file(const Options& options, const PartitionFile& file, LabelledExamples& train,
                    LabelledExamples& test) {
  const std::string& path = options.text("data.partition_file");
  IndexClaims claims(path, train, "training");
  std::vector<std::uint32_t> trained, held;
  std::vector<std::int32_t> clients = claims.take_all(file.train, file.names, trained);
  const std::int64_t before = train.set->size();
  if (trained.empty()) throw FileError(path + ": all its training examples are left out");
  const bool holds_out = file.held_out || (!test.set && !file.test.empty());
  if (holds_out) {
    claims.take(held_out_of(path, file), "the test examples", held);
    test = train;
    assign_test_examples(path, file, "training", test);
    keep_examples(test, std::move(held));
  } else if (test.set) {
    assign_test_examples(path, file, "test", test);
  }
  keep_examples(train, std::move(trained));
  train.owners = std::move(clients);
  train.owner_names = file.names;
  train.names_decide = false;
  if (claims.skipped() > 0)
    log_warning(path + ": " + std::to_string(claims.skipped()) +
                " indices are not used, since their rows lack values or are not marked train");
  if (const std::int64_t unused = before - train.set->size() - (holds_out ? test.set->size() : 0); unused > 0)
    log_info(path + ": " + std::to_string(unused) + " examples of the data are in no list, and are not used");
  if (const auto empty = std::ranges::count_if(file.train, &PartitionFile::Indices::empty); empty > 0)
    log_warning(path + ": " + std::to_string(empty) + " of " + std::to_string(file.names.size()) +
                " clients have no example to train on");
}

}  // namespace gossamer
