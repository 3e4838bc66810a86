// How the states of a participant's clients follow a coordinator that saves, resumes or goes back.
#include <algorithm>
#include <limits>

#include "client/participant.h"
#include "client/saved_states.h"
#include "comms/peer_codec.h"
#include "core/logging.h"

namespace gossamer {

void Participant::resume(Round version, std::span<const ClientId> clients,
                         const std::filesystem::path& checkpoints) {
  if (saves_state_ && !checkpoints.empty()) checkpoint_dir_ = checkpoints;
  if (version == 0 || !client_.keeps_state()) return;
  std::vector<ClientId> missing(clients.begin(), clients.end());
  if (checkpoint_dir_) missing = restore_states(*checkpoint_dir_, version, clients, states_);
  if (folder_) std::erase_if(missing, [&](ClientId client) { return folder_->has(client); });
  if (!missing.empty()) warn_of_lost_states(options_, missing.front(), missing.size() - 1);
}

void Participant::save_states(Round version, std::span<const ClientId> clients) {
  // In a tree, several aggregators may ask one rank.
  if (!checkpoint_dir_ || clients.empty() || std::exchange(saved_, version) == version) return;
  save_rank_states(*checkpoint_dir_, version, clients, states_);
}

// Before a client trains `round`: its state is the one that the coordinator's model belongs to.
void Participant::prepare_state(ClientId client, Round round, bool went_back) {
  if (folder_) return look_back(client, round);
  if (went_back && client_.keeps_state() && !rewind_to(round - 1)) {
    log_warning("the server went back to round " + std::to_string(round) + "; client " +
                std::to_string(client) +
                " goes on with its state of a later round, which changes the result (see run.resume)");
  }
  if (keeps_for_return_) keep_before(round);
}

// A client that was started again may be asked to evaluate before it trains.
ClientState* Participant::state_to_evaluate(ClientId client, Round round) {
  if (folder_ && !looked_back_.contains(client) && round < std::numeric_limits<Round>::max()) {
    if (auto state = folder_->before(round + 1, client)) states_.put(client, std::move(*state));
  }
  return with_first_layers(state_of(client));
}

ClientState* Participant::with_first_layers(ClientState* state) const {
  if (state != nullptr && state->training.empty() && !first_layers_.empty())
    state->training.push_back(first_layers_);
  return state;
}

void Participant::take_first_layers(const Frame& frame) {
  FloatBuffer layers = personal_part(*model().layout(), model().values());
  if (const auto read = read_floats(frame, layers); !read)
    throw RunError("the server's personal layers of model.initial are invalid: " + read.fault().reason);
  first_layers_ = std::move(layers);
}

std::optional<FloatBuffer> Participant::personal_layers(ClientId client) {
  if (options_.text("model.personal").empty()) return std::nullopt;
  const ClientState* const state = state_to_evaluate(client, std::numeric_limits<Round>::max() - 1);
  return state == nullptr ? std::nullopt : personal_part_in(*model().layout(), state->training);
}

// The present states hold from round trained_ until `round` is trained.
void Participant::keep_before(Round round) {
  if (trained_ >= round) return;
  std::vector<Round> points = return_points(schedule_, rounds_per_version_, round);
  // The answer of the round before is repeated from answers_.
  if (rounds_per_version_ == 1) points.erase(points.begin());
  const auto is_needed = [&](Round from, Round until) {
    return std::ranges::any_of(points, [&](Round point) { return from <= point && point < until; });
  };
  std::erase_if(kept_, [&](const auto& kept) { return !is_needed(kept.first, kept.second.until); });
  if (!is_needed(trained_, round)) return;
  CheckpointWriter writer;
  states_.save(writer);
  kept_[trained_] = {round, writer.encode()};
}

bool Participant::rewind_to(Round round) {
  kept_.erase(kept_.upper_bound(round), kept_.end());
  if (kept_.empty() || kept_.rbegin()->second.until <= round) return false;
  const auto& [after, kept] = *kept_.rbegin();
  states_.load(CheckpointReader(kept.states, "the clients' states of round " + std::to_string(after)));
  trained_ = after;
  return true;
}

// A client that has just begun goes on from its last run, and one whose coordinator went back goes back too.
void Participant::look_back(ClientId client, Round round) {
  const auto last = looked_back_.find(client);
  const bool began = last == looked_back_.end();
  const bool back = !began && last->second >= round;
  looked_back_[client] = round;
  if (!began && !back) return;
  folder_->resumes_after(client, round - 1);
  if (auto state = folder_->before(round, client)) {
    states_.put(client, std::move(*state));
  } else if (back) {
    states_.put(client, {});
  }
}

}  // namespace gossamer
