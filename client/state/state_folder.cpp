#include "client/state/state_folder.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>
#include <vector>

#include "client/state/client_states.h"
#include "core/checkpoint.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {

namespace {

// The first round of each gap that deleted files have left among the earlier ones.
constexpr const char* kGapsSection = "gaps";

// According to the newest of the `stored` files.
std::vector<Round> gaps_in(const std::filesystem::path& folder, const std::vector<Round>& stored,
                           std::uint64_t run) {
  if (stored.empty()) return {};
  try {
    const CheckpointReader reader(checkpoint_path(folder, stored.front()));
    if (reader.pod<std::uint64_t>("run") != run || !reader.has(kGapsSection)) return {};
    const auto gaps = reader.array<Round>(kGapsSection);
    return {gaps.begin(), gaps.end()};
  } catch (const FileError&) {
    return {};
  }
}

// The newest of `rounds`, which descend, that is not after `point`; 0 if there is none.
Round holding_at(const std::vector<Round>& rounds, Round point) {
  const auto found = std::ranges::find_if(rounds, [&](Round round) { return round <= point; });
  return found == rounds.end() ? 0 : *found;
}

}  // namespace

std::vector<Round> return_points(const CheckpointSchedule& schedule, Round rounds_per_version, Round round) {
  const Round version = (round - 1) / rounds_per_version;
  std::vector<Round> points{version * rounds_per_version};
  for (Round saved = version + 1; points.size() <= kKeptCheckpoints;) {
    saved = schedule.last_before(std::max<Round>(saved, 1));
    points.push_back(saved * rounds_per_version);
  }
  return points;
}

StateFolder::StateFolder(const Options& options, std::filesystem::path folder)
    : StateFolder(options, std::move(folder), 1) {}

StateFolder::StateFolder(const Options& options, std::filesystem::path folder, Round rounds_per_version)
    : options_(options),
      folder_(std::move(folder)),
      run_(options.digest()),
      schedule_(options),
      rounds_per_version_(rounds_per_version) {}

bool StateFolder::has(ClientId client) const { return !checkpoint_rounds(folder_of(client)).empty(); }

std::vector<ClientId> StateFolder::clients() const {
  std::vector<ClientId> found;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(folder_, ignored)) {
    const std::string name = entry.path().filename().string();
    ClientId client = -1;
    const std::size_t digits = name.find('-') + 1;  // 0 without a dash
    std::from_chars(name.data() + digits, name.data() + name.size(), client);
    if (client < 0 || folder_of(client).filename() != name) continue;
    for (const Round round : checkpoint_rounds(entry.path())) {
      try {
        if (CheckpointReader(checkpoint_path(entry.path(), round)).pod<std::uint64_t>("run") == run_)
          found.push_back(client);
        break;
      } catch (const FileError&) {
        continue;  // before() warns of it
      }
    }
  }
  std::ranges::sort(found);
  return found;
}

void StateFolder::keep_for_checkpoint(ClientId client, Round round) {
  std::vector<Round>& rounds = announced_[client];
  if (rounds.size() == kKeptCheckpoints) rounds.erase(rounds.begin());
  rounds.push_back(round);
}

void StateFolder::save(ClientId client, Round round, const ClientState& state) const {
  const std::filesystem::path folder = folder_of(client);
  const std::vector<Round> stored = checkpoint_rounds(folder);
  std::vector<Round> points = return_points(schedule_, rounds_per_version_, round);
  const auto resumed = resumed_.find(client);
  if (resumed != resumed_.end() && resumed->second > points.back()) points.push_back(resumed->second);
  points.push_back(round - 1);  // the update of this round may not arrive
  if (const auto announced = announced_.find(client); announced != announced_.end()) {
    for (const Round at : announced->second) points.insert(points.end(), {at, at - 1});
  }

  std::vector<Round> staying, going, gaps = gaps_in(folder, stored, run_);
  for (const Round old : stored) {
    const bool stays = std::ranges::any_of(points, [&](Round at) { return holding_at(stored, at) == old; });
    if (old != round) (stays ? staying : going).push_back(old);
  }
  gaps.insert(gaps.end(), going.begin(), going.end());
  std::erase_if(gaps, [&](Round gap) { return gap >= round; });
  std::ranges::sort(gaps);
  const auto alike = [&](Round a, Round b) { return holding_at(staying, a) == holding_at(staying, b); };
  gaps.erase(std::unique(gaps.begin(), gaps.end(), alike), gaps.end());

  ClientStates one;
  one.put(client, state);
  CheckpointWriter writer;
  writer.add_pod("run", run_);
  writer.add_array<Round>(kGapsSection, gaps);
  one.save(writer);
  writer.commit(checkpoint_path(folder, round));
  for (const Round old : going) remove_checkpoint(folder, old);
}

std::optional<ClientState> StateFolder::before(Round round, ClientId client,
                                               const ParameterLayout& layout) const {
  const std::filesystem::path folder = folder_of(client);
  const std::vector<Round> stored = checkpoint_rounds(folder);
  const Round earlier = holding_at(stored, round - 1);
  const bool is_deleted = std::ranges::any_of(gaps_in(folder, stored, run_),
                                              [&](Round gap) { return earlier < gap && gap < round; });
  Round wanted = earlier;
  for (const Round saved : stored) {
    if (is_deleted && saved >= round) wanted = saved;
  }
  if (is_deleted) {
    log_warning("client.state_dir = " + folder_.string() + ": the server went back to round " +
                std::to_string(round) + "; client " + std::to_string(client) +
                " goes on with its state of round " + std::to_string(wanted) + ", which changes the result");
  }
  for (const Round saved : stored) {
    if (saved > wanted) continue;
    try {
      const CheckpointReader reader(checkpoint_path(folder, saved));
      if (reader.pod<std::uint64_t>("run") == run_) {
        ClientStates one;
        one.load(reader, options_, layout);
        return std::move(one.borrow(client));
      }
      log_warning("client.state_dir: " + folder.string() +
                  " belongs to a run with another configuration; its states are not used");
      return std::nullopt;
    } catch (const FileError& error) {
      log_warning("client.state_dir: the state of client " + std::to_string(client) + " after round " +
                  std::to_string(saved) + " is skipped: " + error.what());
    }
  }
  return std::nullopt;
}

std::filesystem::path StateFolder::folder_of(ClientId client) const {
  return folder_ / ("client-" + std::to_string(client));
}

}  // namespace gossamer
