#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "comms/flood_guard.h"
#include "comms/parcel.h"
#include "comms/throttled_warning.h"
#include "comms/transport.h"
#include "server/claims.h"
#include "server/coordinator.h"
#include "server/lobby.h"
#include "server/parent_link.h"
#include "server/remote_shards.h"
#include "server/replay.h"
#include "server/returning.h"
#include "server/run_keeper.h"
#include "server/shard_gate.h"
#include "server/site_wait.h"
#include "server/status_board.h"

namespace gossamer {

// Clients that live in the coordinator's own process. Their frames take the same way through the codec.
struct LocalClients {
  std::vector<ClientId> clients;
  std::function<Result<Parcel>(const Parcel&)> answer;  // trains; empty where there are none
  // sync.pull = on_request: trains on after the answer to this model; otherwise empty.
  std::function<void(const FrameHeader&)> go_on;
};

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

 private:
  using Clock = Transport::Clock;
  using Peer = Claims::Holder;  // a hello said again counts as one

  std::string drive(const std::function<bool()>& stop_requested);
  std::string drive_to_end(const std::function<bool()>& stop_requested);
  void take_up(Journal& journal);
  // Each event goes this way, and into the journal first.
  Actions tell(Event event);
  // An event from a client: told and performed, unless the run waits for a needed client.
  void hear(Event event);
  void hear_all(std::vector<Event> events);
  void renew_key(Seconds at);
  Actions record(const Commit& commit);
  void perform(const Actions& actions);
  void listen_to_parent(Clock::time_point& wake);
  void start(const SendModel& send);
  void call_off(const Abandon& abandon);
  void refuse(const Refuse& refusal);
  void note(ClientId client, Round round, const std::string& reason);
  // Of a client that says what cannot be read.
  void expel(ClientId client, Round round, const std::string& reason);
  void expel_rank(Rank rank, const std::string& reason);
  void wait_in_the_lobby();
  bool has_local_work() const { return !local_work_.empty() || !local_training_.empty(); }
  void do_local_work();
  void handle(const Message& message);
  bool is_flood(const Message& message, bool is_admitted);
  void hang_up(Rank rank);
  void drop(const std::string& warning);
  void admit(const Message& message);
  Frame welcome_for(ClientId client) const;
  void save_remote_states(Round version);
  Result<Message> receive(Clock::time_point deadline);
  // The same, after those that were set aside.
  Result<Message> next(Clock::time_point deadline);
  void join(ClientId client);
  void leave(ClientId client, const std::string& reason);
  void handle_update(const Frame& frame);
  void take_in(const CompressedUpdate& update);
  void ready(ClientId client);
  void lose_rank(Rank rank, const std::string& reason);
  void handle_shard(std::size_t shard, const Message& message);
  void begin(ClientId client);
  void introduce();
  void say_goodbye(const Finish& end);
  void wait_for_departures(const Finish& end);
  ClientId free_client() const;
  std::vector<ClientId> clients_of(Rank rank) const;
  void count_control();
  Seconds now() const;

  const Options& options_;
  Transport& transport_;
  LocalClients local_;
  TransportDriverSettings settings_;
  std::uint64_t run_id_;
  bool on_request_;  // clients send a ready after their welcome and after each update
  ModelEncoder encoder_;

  // Set by run().
  Coordinator* coordinator_ = nullptr;
  RunKeeper* keeper_ = nullptr;   // null for an aggregator
  ParentLink* parent_ = nullptr;  // null for who has none
  Clock::time_point start_;
  Seconds time_offset_ = 0;
  Round first_version_ = 0;
  std::deque<Result<Message>> set_aside_;  // arrived while ranks saved their states
  std::map<ClientId, Peer> peers_;
  std::map<ClientId, Round> held_;  // updates that clients still have, by their hellos
  Claims claims_;
  SiteWait wait_;
  FloodGuard flood_;
  ThrottledWarning dropped_, refused_{ThrottledWarning::kManyLines};
  Lobby lobby_;
  bool begun_ = false;
  Journal* journal_ = nullptr;  // null: none is kept
  Returning returning_;
  bool counts_models_ = true;
  ParcelAssembly local_models_;
  std::vector<Parcel> local_work_;
  std::optional<ShardGate> gate_;             // of a server in several shards
  std::set<ClientId> asked_;                  // who is ready before its update is whole
  std::deque<FrameHeader> local_training_;    // on_request: models that were answered
  std::map<ClientId, std::int64_t> updates_;  // taken in
  std::optional<std::pair<Round, Seconds>> deadline_;
  std::uint64_t control_counted_ = 0;
  std::optional<Finish> finish_;
};

}  // namespace gossamer
