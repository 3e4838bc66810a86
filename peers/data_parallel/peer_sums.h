#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "comms/joining/handshake.h"
#include "peers/data_parallel/loop_meeting.h"
#include "peers/data_parallel/meeting_thread.h"
#include "peers/elastic/elastic_all_reduce.h"

namespace gossamer {

// An ElasticAllReduce over ZeroMQ, with its connection to the rendezvous (LoopMeeting). While no rendezvous
// answers, this peer tries to host it. One thread at a time.
class PeerSums {
 public:
  using Clock = Transport::Clock;

  using Input = ElasticAllReduce::Input;
  using Layouts = std::vector<const ParameterLayout*>;  // one per compressed mean

  struct Settings {
    std::string terms;
    MeetingThread::Settings meeting;  // this peer uses the same address, limits and patience
    bool may_host = true;
    std::optional<ZmqClientKeys> client_keys{};
    std::optional<ZmqServerKeys> link_keys{};
    Round first_step = 0;  // this peer's step; a new group adopts the state with the highest one
    bool needs_majority = false;
  };
  struct Callbacks {
    std::function<FloatBuffer()> read_state;
    std::function<bool()> keeps_waiting;
  };

  // The options and the layouts must outlive this object. Throws ConfigError.
  PeerSums(const Options& options, const Layouts& layouts, Settings settings, Callbacks caller);

  // Handles the frames that have arrived, and keeps the last outcome valid. Like advance(), throws if the
  // peer is refused or dismissed, or if nobody answers for client.server_timeout_s.
  void handle_arrived_frames() { handle_arrived_frames(Clock::now()); }
  // Advances the all-reduce. Waits for milliseconds at most, unless it is connecting a link.
  ElasticAllReduce::Outcome advance();

  void add(Input input);
  void end_step(std::string terms);
  // Discards this peer's state and asks for the group's. Requires is_at_rest().
  void drop_state() { sums_.drop_state(initial_state_id(0)); }
  bool waits_for_input() const noexcept { return sums_.waits_for_input(); }
  bool is_at_rest() const noexcept { return sums_.is_at_rest(); }
  // Records whether the training loop is blocked on an outcome. Thread-safe.
  void set_loop_blocked(bool waits) noexcept;
  // Leaves the group. Since that would end a state transfer, waits for it up to the heartbeat timeout.
  void leave(const std::string& reason);
  // Returns whether other peers are training with the rendezvous that this peer hosts.
  bool hosts_other_peers() const noexcept { return host_ && host_->is_needed(); }

 private:
  void handle_arrived_frames(Clock::time_point deadline);
  membership::StateId initial_state_id(Round step) const noexcept;
  std::vector<RepeatableMean*> make_means(const Layouts& layouts);
  void report_loop_blocked();
  void send_hellos();
  void try_to_host_meeting();
  void handle_frame(const Frame& frame);
  void send_answer(membership::Answer answer);

  const Options& options_;
  const Settings settings_;
  const ClientId self_;
  const Callbacks caller_;
  const Hello hello_;
  membership::Introduction introduction_;
  std::optional<MeetingThread> host_;
  Clock::time_point next_try_{};
  const std::unique_ptr<Transport> transport_;
  Handshake handshake_;
  const std::unique_ptr<Topology> topology_;
  const std::unique_ptr<LinkSource> links_;
  std::deque<RepeatableMean> means_;
  ElasticAllReduce sums_;
  std::string step_terms_;
  std::int64_t seniority_ = 0;
  bool others_copy_state_ = false;  // other members are still copying the state that this peer has
  std::atomic<Clock::time_point> waits_since_ = Clock::time_point::max();
  bool is_known_to_wait_ = false;  // whether the rendezvous was told, on this connection, that the loop waits
};

}  // namespace gossamer
