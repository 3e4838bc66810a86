#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "core/checkpoint_schedule.h"
#include "server/driver/connections.h"
#include "server/shards/remote_shards.h"
#include "server/tree/parent_link.h"

namespace gossamer {

// Keeps the states of clients in other processes in step with the run's checkpoints. A welcome names the
// version to resume from and the shared folder, if any; ranks save there before the coordinator does.
// One thread.
class RemoteStates {
 public:
  struct Origin {
    Round version = 0;     // the checkpoint that this process resumes from
    std::string folder{};  // the shared folder of clients' states; empty if none
    // True under mpirun, which starts all ranks together, even if one is first heard after the run began.
    bool started_together = false;
    const ParentLink* parent = nullptr;  // an aggregator's source of version and folder
  };

  // All references must outlive this object. `shards` may be null.
  RemoteStates(const Options& options, Transport& transport, RemoteShards* shards, Connections& connections,
               Origin origin);

  // Welcomes a client with the version to resume from. `version` is the coordinator's current one.
  void welcome(ClientId client, Round version);
  // A callback for everything received during a wait, timeouts too. Returns whether to give up.
  using GiveUpCheck = std::function<bool(const Result<Message>&)>;
  // Has every rank save its clients' states, and waits until each has answered or is gone. Returns false if
  // it has given up.
  bool save(Round version, const GiveUpCheck& gives_up = {});
  // Returns whether a folder is shared and the round ends in a checkpoint.
  bool is_due(Round round) const { return !origin_.folder.empty() && schedule_.due(round); }
  // Has every rank save or keep its clients' states of this version, and does not wait.
  void announce(Round version);
  // Returns the next message: first those that arrived while save() waited, in order, then new ones.
  Result<Message> receive(Transport::Clock::time_point deadline);

 private:
  Result<Message> receive_from_transport(Transport::Clock::time_point deadline);

  Transport& transport_;
  RemoteShards* shards_;
  Connections& connections_;
  Origin origin_;
  std::uint64_t run_id_;
  CheckpointSchedule schedule_;
  std::deque<Result<Message>> deferred_;
};

}  // namespace gossamer
