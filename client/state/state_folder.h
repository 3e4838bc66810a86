#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <vector>

#include "client/state/client_state.h"
#include "core/checkpoint_schedule.h"
#include "core/layout.h"
#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// As many as a coordinator keeps.
inline constexpr std::size_t kKeptCheckpoints = 2;

// The rounds of a client at work on `round` after which its coordinator may begin again: the end of the last
// version of the model, then those of the kept checkpoints. In a tree a version takes several rounds.
std::vector<Round> return_points(const CheckpointSchedule& schedule, Round rounds_per_version, Round round);

// client.state_dir: the clients' states after each of their rounds, on a disk of their own, so that a process
// that is started again goes on with them in any topology and sync mode. One file per client and round. The
// newest stays, and the one that holds at each of return_points(). Not thread-safe.
class StateFolder {
 public:
  // Files of a run with another configuration are passed over.
  StateFolder(const Options& options, std::filesystem::path folder);
  StateFolder(const Options& options, std::filesystem::path folder, Round rounds_per_version);

  bool has(ClientId client) const;
  // Those whose newest readable state belongs to this run, ascending.
  std::vector<ClientId> clients() const;
  // The run goes on from a checkpoint that may be outside the schedule; the state of that round stays too.
  void resumes_after(ClientId client, Round round) { resumed_[client] = round; }
  // The coordinator has announced a checkpoint, which may be outside the schedule. It goes on after `round` of
  // this client, or repeats that round if its update was under way.
  void keep_for_checkpoint(ClientId client, Round round);

  // What the client keeps after `round`; what was there of that round and later is void. Throws RunError
  // where it cannot be written, and then what was there before is whole.
  void save(ClientId client, Round round, const ClientState& state) const;
  // What the client kept before it worked on `round`: of the newest file of an earlier round. None where
  // there is none; one that cannot be read is logged as a warning and passed over. If that file has been
  // deleted, it warns and returns the oldest later state.
  std::optional<ClientState> before(Round round, ClientId client, const ParameterLayout& layout) const;

 private:
  std::filesystem::path folder_of(ClientId client) const;

  Options options_;
  std::filesystem::path folder_;
  std::uint64_t run_;
  CheckpointSchedule schedule_;
  Round rounds_per_version_;
  std::map<ClientId, Round> resumed_;
  std::map<ClientId, std::vector<Round>> announced_;  // the oldest first
};

}  // namespace gossamer
