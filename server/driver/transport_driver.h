#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/driver/client_actions.h"
#include "server/driver/client_events.h"
#include "server/driver/remote_states.h"
#include "server/driver/site_wait.h"
#include "server/journal/replay.h"

namespace gossamer {

class StallWatch;
class UpdateStore;

struct TransportDriverSettings {
  // Peers come and go by themselves, so at the end of the run they are waited for, at most so long, until
  // they have gone. None where somebody else watches over them (mpirun).
  std::optional<std::chrono::duration<double>> farewell;
  // Told to clients that share this file system, so that what they keep is saved beside the checkpoints.
  std::string shared_checkpoint_dir;
  // Of a server whose further shards are behind the same transport; it outlives the driver.
  RemoteShards* shards = nullptr;
  // With how many clients the run begins; 0: with all.
  std::int64_t start_clients = 0;
  StatusBoard* board = nullptr;  // hears who comes and goes; it outlives the driver
  // Whether clients end with a process that a signal stops. Otherwise they wait for its return.
  bool end_clients = true;
  // For a transport that receives all updates into memory; null: they wait there.
  std::shared_ptr<UpdateStore> store{};
};

// The driver of the coordinator over a transport, for MPI ranks and ZeroMQ clients alike. One thread.
class TransportDriver {
 public:
  // All references outlive the driver.
  TransportDriver(const Options& options, Transport& transport, LocalClients local,
                  TransportDriverSettings settings);

  // Runs to the end and tells the clients; returns what ended the run, as summary.json's stopped_by says it.
  // Throws RunError where the run could not finish (and says who was lost).
  // With a journal it goes on inside a round, if an earlier process was killed there.
  std::string run(Coordinator& coordinator, RunKeeper& keeper, const std::function<bool()>& stop_requested,
                  Journal* journal = nullptr);
  // The same for an aggregator, whose parent keeps the run.
  std::string run(EdgeAggregator& aggregator, ParentLink& parent,
                  const std::function<bool()>& stop_requested);
  // During run(), for RunServices::announce.
  void announce_checkpoint(Round version) { states_->announce(version); }

 private:
  using Clock = Transport::Clock;

  void assemble(Coordinator& coordinator, RunKeeper* keeper);
  void take_up(Journal& journal);
  std::string drive(const std::function<bool()>& stop_requested);
  void step();
  void look_for_revoked();
  void watch_ranks(const Result<Message>& received);
  std::vector<ClientId> stalled_clients() const;
  void save_states_of_ranks(Round round);
  void listen_to_parent(Clock::time_point& wake);
  void take(Result<Message> received);
  void admit(const Connections::Applicant& applicant);
  void join(ClientId client);
  // Events from clients: told and performed, unless the run waits for a needed client.
  void hear(std::vector<Event> events, bool is_final = false);
  void tell(std::vector<Event> events);
  void perform(Actions actions);
  void start(const SendModel& send);
  void flush_before_training();
  Actions record(const Commit& commit);
  void say_goodbye(const Finish& end, const std::function<bool()>& stop_requested);

  const Options& options_;
  Transport& transport_;
  TransportDriverSettings settings_;
  RunClock clock_;
  LocalQueue local_;
  SiteWait wait_;
  std::optional<Finish> finish_;
  Clock::time_point next_look_{};
  std::uint64_t flushed_model_bytes_ = 0;

  // Set by run(). Each uses only those above it.
  ParentLink* parent_ = nullptr;  // null at the root
  RunKeeper* unjournaled_ = nullptr;    // the keeper of a root without a journal
  std::shared_ptr<StallWatch> stalls_;  // null unless avoids_stalled_ranks()
  bool have_stalls_changed_ = false;    // since the coordinator was told
  bool is_stopping_ = false;
  std::optional<JournaledRun> run_;
  std::optional<Connections> connections_;
  std::optional<RemoteStates> states_;
  std::optional<ShardRelay> relay_;
  std::optional<ClientEvents> events_;
  std::optional<ClientActions> actions_;
};

}  // namespace gossamer
