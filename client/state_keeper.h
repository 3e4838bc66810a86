#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "client/client_states.h"
#include "client/state_folder.h"
#include "core/checkpoint_schedule.h"

namespace gossamer {

// The states of one process's clients, which follow a coordinator that saves, resumes or goes back. Not
// thread-safe.
class StateKeeper {
 public:
  // `options` outlives the keeper. Without `keeps_state` all states are null. Throws ConfigError for
  // client.state_dir with sync.pull = on_request.
  StateKeeper(const Options& options, bool keeps_state);

  // The state as it is now.
  ClientState* current(ClientId client);
  // The state that belongs to the model of `round`. `went_back`: the client has answered a later round.
  ClientState* before_training(ClientId client, Round round, bool went_back);
  // Throws RunError if client.state_dir cannot be written.
  void after_training(ClientId client, Round round, bool has_update);
  // The state after `round`, which a client that was started again reads from client.state_dir.
  ClientState* after(ClientId client, Round round);

  // The run goes on from `version`. `checkpoints`, if not empty, is the coordinator's folder of them. Warns
  // if states are lost.
  void resume(Round version, std::span<const ClientId> clients, const std::filesystem::path& checkpoints);
  // Writes this process's file of a checkpoint into that folder, or keeps its states in client.state_dir.
  void save(Round version, std::span<const ClientId> clients);
  // The coordinator may be started again and go back: the states of its checkpoints stay in memory.
  void expect_returns();
  // For a loop that may never keep a state: warnings of lost ones wait for note_use().
  void expect_no_state() noexcept { is_used_ = false; }
  void note_use();
  // The personal layers with which clients begin: those of the server's model.initial.
  void begin_with(FloatBuffer personal_layers) { first_layers_ = std::move(personal_layers); }

  ClientStates& all() noexcept { return states_; }

 private:
  ClientState* with_first_layers(ClientState* state) const;
  void keep_before(Round round);
  bool rewind_to(Round round);
  void look_back(ClientId client, Round round);

  const Options& options_;
  bool keeps_state_;
  bool in_checkpoints_;  // whether the coordinator's checkpoints can hold the states
  bool expects_returns_ = false;
  bool is_used_ = true;
  std::vector<ClientId> lost_;  // and not yet warned of
  CheckpointSchedule schedule_;
  Round rounds_per_version_;
  ClientStates states_;
  FloatBuffer first_layers_;
  std::filesystem::path checkpoint_dir_;  // empty unless this process shares it with the coordinator
  Round saved_ = 0;                       // the last version that was saved there
  // States to which a coordinator may go back, by the round after which they came about.
  struct Kept {
    Round until = 0;  // the round that changed them
    ByteBuffer states;
  };
  std::map<Round, Kept> kept_;
  Round trained_ = 0;  // the round after which the present ones came about; in lockstep
  // In place of checkpoints and kept_, with client.state_dir.
  std::optional<StateFolder> folder_;
  std::map<ClientId, Round> looked_back_;  // the last round that a client was asked for
};

}  // namespace gossamer
