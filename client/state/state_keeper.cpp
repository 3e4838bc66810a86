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

StateKeeper::StateKeeper(const Options& options, const ParameterLayout& layout, bool keeps_state)
    : options_(options),
      layout_(layout),
      keeps_state_(keeps_state),
      in_checkpoints_(keeps_state || gossamer::keeps_state(options)),
      schedule_(options),
      rounds_per_version_(client_rounds_per_version(options)) {
  const std::string& folder = options.text("client.state_dir");
  if (folder.empty()) return;
  if (keeps_state) folder_.emplace(options, folder, rounds_per_version_);
  if (options.given("client.state_dir")) in_checkpoints_ = false;
}

ClientState* StateKeeper::current(ClientId client) {
  return keeps_state_ ? &states_.borrow(client) : nullptr;
}

ClientState* StateKeeper::before_training(ClientId client, Round round, bool went_back) {
  if (is_used_) note_use();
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
  trained_ = round;
  if (!has_update || !folder_) return;
  const ClientState& state = states_.borrow(client);
  const bool is_given = options_.given("client.state_dir");
  if (!is_given && bytes_of(state) == 0 && !folder_->has(client)) return;
  try {
    folder_->save(client, round, state);
  } catch (const RunError& error) {
    if (is_given) throw;
    if (!std::exchange(has_failed_to_save_, true))
      log_warning(std::string(error.what()) + "; until that works again, a restart loses this site's state");
  }
}

ClientState* StateKeeper::after(ClientId client, Round round) {
  if (folder_ && !last_asked_.contains(client) && round < std::numeric_limits<Round>::max()) {
    if (auto state = folder_->before(round + 1, client, layout_)) states_.put(client, std::move(*state));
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
  if (!checkpoint_dir_.empty())
    missing = restore_states(options_, layout_, checkpoint_dir_, version, clients, states_);
  if (folder_) std::erase_if(missing, [&](ClientId client) { return folder_->has(client); });
  lost_ = std::move(missing);
  // A finished run may have no more work.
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
  if (state != nullptr && !first_layers_.empty())
    state->training.try_emplace(Kept::personal_layers, first_layers_);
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
  states_.load(CheckpointReader(kept.states, "the clients' states of round " + std::to_string(after)),
               options_, layout_);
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
  if (auto state = folder_->before(round, client, layout_)) {
    states_.put(client, std::move(*state));
  } else if (back) {
    states_.put(client, {});
  }
}

}  // namespace gossamer
