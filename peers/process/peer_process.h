#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "client/trainers/exchange/gradient_exchange.h"
#include "comms/collectives/all_reduce.h"
#include "comms/collectives/message_exchange.h"
#include "comms/peer_network.h"
#include "core/metrics/stopwatch.h"
#include "peers/elastic/elastic_all_reduce.h"
#include "peers/peer_protocol.h"

namespace gossamer {

class AnswerBook;

// The peers of one process, with their links and the process's callbacks.
struct PeerPlace {
  PeerNetwork* network = nullptr;
  std::vector<ClientId> clients;  // the peers in this process, ascending
  // Collectives between processes of one peer each: all_reduce sums plain updates, and messages carries
  // compressed ones. Neither is set if peers gossip.
  std::unique_ptr<AllReduce> all_reduce;
  std::unique_ptr<MessageExchange> messages;
  // Their link, if its pause() sleeps until a segment arrives. Hundreds of peers on one machine cannot poll.
  Link* sleeping_link = nullptr;
  // Takes the frames for the recorder. Set only if the recorder is in this process.
  std::function<void(const Frame&)> record;
  std::function<bool()> stop_requested;    // polled between frames; may be empty
  std::chrono::duration<double> patience;  // how long the recorder may stay silent
  // How long a peer that has lost another waits for the recorder's reason, before it reports its own.
  std::chrono::milliseconds word_of_a_loss{5'000};
  // The links of one peer's memberships. Replaces all_reduce with topology.min_peers.
  std::unique_ptr<LinkSource> links{};
  // Registers an elastic peer again after the server is lost, by PeerRegistration. Returns false to end it.
  std::function<bool(std::optional<Round> completed)> register_again{};
  // Returns the last round that the recorder has closed. Set together with `record`.
  std::function<Round()> recorded_round{};
  bool is_site = false;  // not a rank of mpirun
  // Other work of this process; called whenever it looks for frames, also within a step.
  std::function<void()> between_frames{};
  // Returns how long a client's round of training has to last, with devices.emulated.
  std::function<Seconds(ClientId, Round)> device_seconds{};
};

// Sets place.all_reduce or place.messages to a collective over this link.
void sum_over(std::unique_ptr<Link> link, const Options& options, const Topology& topology, PeerPlace& place);

// The driver of a PeerProtocol over a real network: frames become events, and actions become frames,
// all-reduces and training. A PeerRecorder, in this process or another, records the run. One thread.
class PeerProcess {
 public:
  // `options` and `data` must outlive this object.
  PeerProcess(const Options& options, const FederatedData& data);

  // Runs to the end, and returns the recorder's reason, or "signal". Throws RunEnded if the recorder reports
  // a failed run, and RunError if a local peer cannot continue, or the run needs a peer that was lost.
  std::string run(PeerPlace place);

  // Returns this process's model replica, for evaluation between rounds.
  Model& model() noexcept { return client_.model(); }

 private:
  using Clock = PeerNetwork::Clock;

  // Returns whether the run has ended and nobody waits for this process any more.
  bool is_work_cancelled() const { return end_.has_value() && (failed_ || stopped_ || !lockstep_ || sums_); }
  // Returns whether the process may exit. It first completes granted rounds, so no peer waits in vain.
  bool is_over() const { return is_work_cancelled() || (end_.has_value() && protocol_->is_idle()); }

  void perform(PeerProtocol::Actions actions);
  void perform(PeerProtocol::Train& work) { work_.push_back(std::move(work)); }
  void perform(const PeerProtocol::Send& message);
  void perform(const PeerProtocol::Sum& sum);
  void perform(const PeerProtocol::Tell& told);
  [[noreturn]] void perform(const PeerProtocol::Leave& farewell);
  static void perform(const PeerProtocol::Warn& warning);

  void begin_exchange(AllReduce& all_reduce);
  bool may_begin(Round round) const;
  void train(const PeerProtocol::Train& work);
  bool poll_between_steps();
  void report_times(Notes& notes);
  bool wait_for_device(Clock::time_point began, Seconds seconds);
  bool advance_sum();
  void begin_collective(const PeerProtocol::Sum& sum);
  Result<bool> advance_collective(const PeerProtocol::Sum& sum);
  ExchangeBytes end_collective(const PeerProtocol::Sum& sum);
  // Handles a broken collective. Throws, unless the recorder says why the run is over.
  void handle_broken_collective(const Fault& fault);
  void wait_for_step(int turns);
  void wait_for_collective();

  // Elastic membership, in peer_process_members.cpp.
  ClientId self() const { return place_.clients.front(); }
  void start_elastic_sums();
  bool advance_elastic_sums();
  TrainingState* begin_trial(const PeerProtocol::Train& work);
  bool is_trial_void() const;
  void submit_update(PrivateUpdate update);
  void apply_counted_step(const ElasticAllReduce::Counted& counted);
  void restart_from_model(const Frame& model);
  bool handle_order(const Frame& frame);
  void repeat_report();
  void register_again(const Fault& loss);

  bool receive_one(Clock::time_point deadline);
  void receive_pending();
  void handle_frame(const Frame& frame);
  void handle_loss(const Fault& fault);
  void lose_peer(ClientId other);

  const Options& options_;
  const std::uint64_t run_id_;
  const PeerPace pace_;
  const bool lockstep_, exchanges_gradients_;
  Client client_;
  std::unique_ptr<Topology> topology_;
  std::shared_ptr<AnswerBook> budget_;  // with privacy.target_epsilon: what this peer has spent
  Stopwatch stopwatch_{options_};

  // These two are declared before place_, whose collective may read their vectors until it is destroyed.
  std::optional<PeerProtocol> protocol_;
  std::optional<GradientExchange> exchange_;
  PeerPlace place_;
  std::optional<PeerProtocol::Sum> sum_;  // the running all-reduce
  int sum_turns_ = 0;                     // calls of advance_sum() for sum_
  std::optional<ElasticAllReduce> sums_;  // the elastic all-reduce over place_.links
  std::span<float> summed_;               // the input of sums_, which receives the result
  TrainingState trial_state_;
  std::optional<PrivateUpdate> common_update_;  // the update from synchronous steps, until the verdict
  std::uint64_t exchange_link_ = 0;             // the sums_->links_made() that exchange_ was built for
  bool is_work_outdated_ = false;               // the model was replaced during the current training
  std::optional<Frame> last_report_;
  std::optional<Round> owed_report_;
  std::deque<PeerProtocol::Train> work_;
  std::optional<std::string> end_;
  bool failed_ = false;
  bool stopped_ = false;
  bool training_ = false;
  std::deque<Frame> deferred_frames_;  // frames for the recorder that arrived during training
  Clock::time_point last_heard_, last_poll_;
  Clock::duration last_training_ = Clock::duration::max();
  Seconds device_s_ = 0;  // emulated training time since the last report
};

}  // namespace gossamer
