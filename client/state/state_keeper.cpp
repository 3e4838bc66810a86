#include "client/state/state_keeper.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "client/state/saved_states.h"
#include "comms/topologies/tree.h"
#include "compression/compressor.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/pooled_data.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {
namespace {

Round client_rounds_per_version(const Options& options) {
  if (!has_aggregator_tree(options)) return 1;
  const TreePlan plan(options.integer("data.clients"), tree_fanout(options));
  Round rounds = 1;
  for (std::int64_t level = 0; level < plan.levels(); ++level) {
    // Saturates on overflow, which is harmless: no run has that many rounds.
    if (__builtin_mul_overflow(rounds, options.integer("topology.tree.rounds"), &rounds))
      return std::numeric_limits<Round>::max();
  }
  return rounds;
}

}  // namespace

StateKeeper::StateKeeper(const Options& options, bool keeps_state)
    : options_(options),
      keeps_state_(keeps_state),
      in_checkpoints_((keeps_state || gossamer::keeps_state(options)) && !pulls_on_request(options)),
      schedule_(options),
      rounds_per_version_(client_rounds_per_version(options)) {
  const std::string& folder = options.text("client.state_dir");
  if (folder.empty()) return;
  if (!options.given("client.state_dir")) {
    if (keeps_state && !pulls_on_request(options)) folder_.emplace(options, folder, rounds_per_version_);
    return;
  }
  if (pulls_on_request(options))
    throw ConfigError(
        "client.state_dir = " + folder +
        ": with sync.pull = on_request clients are in the middle of their training at any time; "
        "leave it out");
  if (keeps_state) folder_.emplace(options, folder, rounds_per_version_);
  in_checkpoints_ = false;
}

ClientState* StateKeeper::current(ClientId client) {
  return keeps_state_ ? &states_.borrow(client) : nullptr;
}

ClientState* StateKeeper::before_training(ClientId client, Round round, bool went_back) {
  if (is_used_) note_use();
  if (!saving_.since) saving_.since = std::chrono::steady_clock::now();
  const bool is_ahead = went_back && keeps_state_ && !rewind_to(round - 1);
  if (folder_) {
    load_stored_state(client, round);
  } else if (is_ahead && is_used_) {
    log_warning("the server went back to round " + std::to_string(round) + "; client " +
                std::to_string(client) +
                " goes on with its state of a later round, which changes the result (see run.resume)");
  }
  if (expects_restarts_) snapshot_before(round);
  return with_initial_layers(current(client));
}

void StateKeeper::after_training(ClientId client, Round round, bool has_update) {
  if (has_update && folder_ && options_.given("client.state_dir")) {
    folder_->save(client, round, states_.borrow(client));
  } else if (has_update && folder_) {
    save_in_default_folder(client, round);
  }
  trained_ = round;
}

// A lost residual costs little, so residuals alone are saved only while that takes under 5% of the time.
void StateKeeper::save_in_default_folder(ClientId client, Round round) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds kFirstAllowance{50};
  const ClientState& state = states_.borrow(client);
  saving_.is_needed = saving_.is_needed || !state.training.empty();
  if (!saving_.is_needed && state.compression.empty()) return;
  const Clock::time_point start = Clock::now();
  try {
    folder_->save(client, round, state);
  } catch (const RunError& error) {
    log_warning(std::string(error.what()) + "; from now on a restart loses this site's state");
    return give_up_folder();
  }
  saving_.spent += Clock::now() - start;
  if (!saving_.is_needed && saving_.spent > kFirstAllowance + (start - saving_.since.value_or(start)) / 20)
    give_up_folder();
}

void StateKeeper::give_up_folder() {
  for (const auto& asked : std::exchange(last_asked_, {})) folder_->remove(asked.first);
  folder_.reset();
}

ClientState* StateKeeper::after(ClientId client, Round round) {
  if (folder_ && !last_asked_.contains(client) && round < std::numeric_limits<Round>::max()) {
    if (auto state = folder_->before(round + 1, client)) states_.put(client, std::move(*state));
  }
  return with_initial_layers(current(client));
}

void StateKeeper::resume(Round version, std::span<const ClientId> clients,
                         const std::filesystem::path& checkpoints) {
  if (in_checkpoints_ && !checkpoints.empty()) checkpoint_dir_ = checkpoints;
  if (version == 0 || !keeps_state_) return;
  // Sites without an id that look alike on one machine could get each other's numbers, and so their states.
  if (folder_ && !options_.given("client.state_dir") && options_.integer("client.id") < 0 &&
      options_.flag("data.own") && !has_pooled_data(options_) && folder_->clients().size() > 1)
    folder_.reset();
  std::vector<ClientId> missing(clients.begin(), clients.end());
  if (!checkpoint_dir_.empty()) missing = restore_states(checkpoint_dir_, version, clients, states_);
  if (folder_) std::erase_if(missing, [&](ClientId client) { return folder_->has(client); });
  lost_ = std::move(missing);
  // A finished run has removed the default folder's states, and may have no more work.
  if (is_used_ && (!folder_ || options_.given("client.state_dir"))) note_use();
}

void StateKeeper::note_use() {
  is_used_ = true;
  if (!lost_.empty()) warn_of_lost_states(options_, lost_.front(), lost_.size() - 1);
  lost_.clear();
}

void StateKeeper::save(Round version, std::span<const ClientId> clients) {
  for (const auto& [client, round] : last_asked_) folder_->keep_for_checkpoint(client, round);
  if (announced_.size() == kKeptCheckpoints) announced_.erase(announced_.begin());
  announced_.push_back(version);
  // Saves each version only once: in a tree, several aggregators may ask the same rank.
  if (checkpoint_dir_.empty() || clients.empty() || std::exchange(saved_, version) == version) return;
  save_rank_states(checkpoint_dir_, version, clients, states_);
}

void StateKeeper::prepare_for_restarts() { expects_restarts_ = in_checkpoints_ && in_lockstep(options_); }

ClientState* StateKeeper::with_initial_layers(ClientState* state) const {
  if (state != nullptr && state->training.empty() && !first_layers_.empty())
    state->training.push_back(first_layers_);
  return state;
}

// Snapshots the states before `round` changes them, if the coordinator may roll back to them.
void StateKeeper::snapshot_before(Round round) {
  if (trained_ >= round) return;
  std::vector<Round> points = return_points(schedule_, rounds_per_version_, round);
  // A return to the end of the previous round needs no snapshot: the AnswerBook repeats the cached answer.
  if (rounds_per_version_ == 1) {
    points.erase(points.begin());
    points.insert(points.end(), announced_.begin(), announced_.end());
    std::ranges::sort(points, std::greater());
    points.resize(kKeptCheckpoints);
  }
  const auto is_needed = [&](Round from, Round until) {
    return std::ranges::any_of(points, [&](Round point) { return from <= point && point < until; });
  };
  std::erase_if(snapshots_, [&](const auto& kept) { return !is_needed(kept.first, kept.second.until); });
  if (!is_needed(trained_, round)) return;
  CheckpointWriter writer;
  states_.save(writer);
  snapshots_[trained_] = {round, writer.encode()};
}

bool StateKeeper::rewind_to(Round round) {
  snapshots_.erase(snapshots_.upper_bound(round), snapshots_.end());
  if (snapshots_.empty() || snapshots_.rbegin()->second.until <= round) return false;
  const auto& [after, kept] = *snapshots_.rbegin();
  states_.load(CheckpointReader(kept.states, "the clients' states of round " + std::to_string(after)));
  trained_ = after;
  return true;
}

// Loads a client's state from client.state_dir if it has just started, or its coordinator has rolled back.
void StateKeeper::load_stored_state(ClientId client, Round round) {
  const auto last = last_asked_.find(client);
  const bool began = last == last_asked_.end();
  const bool back = !began && last->second >= round;
  last_asked_[client] = round;
  if (!began && !back) return;
  folder_->resumes_after(client, round - 1);
  if (auto state = folder_->before(round, client)) {
    states_.put(client, std::move(*state));
  } else if (back) {
    states_.put(client, {});
  }
}

}  // namespace gossamer
