#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "client/state/client_states.h"
#include "client/state/state_folder.h"
#include "core/checkpoint_schedule.h"

namespace gossamer {

// Keeps the states of one process's clients in step with a coordinator that saves checkpoints, resumes or
// rolls back. Not thread-safe.
class StateKeeper {
 public:
  // `options` and `layout` outlive the keeper. Without `keeps_state` all states are null.
  StateKeeper(const Options& options, const ParameterLayout& layout, bool keeps_state);

  // Returns the client's current state.
  ClientState* current(ClientId client);
  // Returns the state to train `round` with. `went_back`: the client has already answered it, or a later one.
  ClientState* before_training(ClientId client, Round round, bool went_back);
  // Records the round, and with an update saves the state in client.state_dir. Throws RunError if that fails
  // in a folder that the user gave.
  void after_training(ClientId client, Round round, bool has_update);
  // Returns the client's state after `round`; a restarted client reads it from client.state_dir.
  ClientState* after(ClientId client, Round round);

  // Restores the states for a run that resumes from `version`. `checkpoints` is the coordinator's checkpoint
  // folder, or empty. Warns if states are lost.
  void resume(Round version, std::span<const ClientId> clients, const std::filesystem::path& checkpoints);
  // Writes this process's file into resume()'s checkpoint folder, or keeps the states for that checkpoint.
  void save(Round version, std::span<const ClientId> clients);
  // Keeps the states as of the coordinator's checkpoints in memory, since it may restart and roll back.
  void prepare_for_restarts();
  // Defers warnings of lost states until note_use(), for a training loop that may never keep a state.
  void expect_no_state() noexcept { is_used_ = false; }
  void note_use();
  // Sets the personal layers with which clients begin: those of the server's model.initial.
  void set_initial_layers(FloatBuffer personal_layers) { first_layers_ = std::move(personal_layers); }

  ClientStates& all() noexcept { return states_; }

 private:
  ClientState* with_initial_layers(ClientState* state) const;
  void snapshot_before(Round round);
  bool rewind_to(Round round);
  void load_stored_state(ClientId client, Round round);

  const Options& options_;
  const ParameterLayout& layout_;
  bool keeps_state_;
  bool in_checkpoints_;  // whether the coordinator's checkpoints can hold the states
  bool expects_restarts_ = false;
  bool is_used_ = true;
  bool has_failed_to_save_ = false;
  std::vector<ClientId> lost_;  // clients whose lost state has not been warned of yet
  CheckpointSchedule schedule_;
  Round rounds_per_version_;
  ClientStates states_;
  FloatBuffer first_layers_;
  std::filesystem::path checkpoint_dir_;  // empty unless shared with the coordinator
  Round saved_ = 0;                       // the last version saved in checkpoint_dir_
  // A snapshot of all states for a rollback. snapshots_ indexes snapshots by the round that produced them.
  struct StateSnapshot {
    Round until = 0;  // the round that next changed the states
    ByteBuffer states;
  };
  std::map<Round, StateSnapshot> snapshots_;
  Round trained_ = 0;             // the round that produced the current states, in lockstep runs
  std::vector<Round> announced_;  // the coordinator's last checkpoints outside the schedule
  // Set with client.state_dir. A folder that the user gave replaces checkpoints and snapshots_.
  std::optional<StateFolder> folder_;
  std::map<ClientId, Round> last_asked_;  // the last round that each client was asked to train
};

}  // namespace gossamer
