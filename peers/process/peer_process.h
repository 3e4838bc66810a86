#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "client/trainers/gradient_exchange.h"
#include "comms/collectives/all_reduce.h"
#include "comms/collectives/message_exchange.h"
#include "comms/peer_network.h"
#include "core/metrics/stopwatch.h"
#include "peers/elastic/elastic_all_reduce.h"
#include "peers/peer_protocol.h"
#include "privacy/privacy_ledger.h"

namespace gossamer {

// The callbacks of a process that holds peers.
struct PeerPlace {
  PeerNetwork* network = nullptr;
  std::vector<ClientId> clients;  // the peers that live here, ascending
  // Between processes of one peer each: the first sums updates, the second carries compressed ones. Neither
  // is set if they gossip.
  std::unique_ptr<AllReduce> all_reduce;
  std::unique_ptr<MessageExchange> messages;
  // Set if the recorder is in this process: takes the frames that are for it.
  std::function<void(const Frame&)> record;
  std::function<bool()> stop_requested;    // asked between frames; empty: never
  std::chrono::duration<double> patience;  // without a word from the recorder
  // A peer that misses another waits so long for the recorder's reason, and then speaks for itself.
  std::chrono::milliseconds word_of_a_loss{5'000};
  // With topology.min_peers, instead of all_reduce: the links of one peer's memberships.
  std::unique_ptr<LinkSource> links{};
  // With these, after the loss of the server: as register_peer(); false if the peer is to end.
  std::function<bool(ClientId, std::optional<Round> completed)> register_again{};
  // With `record`: the last round that the recorder has closed.
  std::function<Round()> recorded_round{};
  // Other work of this process; called whenever it looks for frames, also within a step.
  std::function<void()> between_frames{};
  // With devices.emulated: how long a round of training has to last.
  std::function<Seconds(ClientId, Round)> device_seconds{};
};

// Sets all_reduce or messages, over this link.
void sum_over(std::unique_ptr<Link> link, const Options& options, const Topology& topology, PeerPlace& place);

// The driver of a PeerProtocol over a real network: frames become events, and actions become frames, sums and
// training. The recorder (a PeerRecorder somewhere) keeps the run. One thread.
class PeerProcess {
 public:
  // `options` and `data` outlive it.
  PeerProcess(const Options& options, const FederatedData& data);

  // To the end of the run; returns its reason as the recorder says it, or "signal". Throws RunEnded if the
  // recorder says that the run failed, RunError if a peer of this process cannot go on, or the run without
  // one that was lost.
  std::string run(PeerPlace place);

  // The replica, for evaluation between rounds.
  Model& model() noexcept { return client_.model(); }

 private:
  using Clock = PeerNetwork::Clock;

  // Nobody waits for this process any more.
  bool is_called_off() const { return end_.has_value() && (failed_ || stopped_ || !lockstep_ || sums_); }
  // Rounds that were granted are completed, so that nobody is left alone in an exchange.
  bool is_over() const { return is_called_off() || (end_.has_value() && protocol_->is_idle()); }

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
  bool look_up();
  void report_times(Notes& notes);
  bool wait_for_device(Clock::time_point began, Seconds seconds);
  bool advance_sum();
  void begin(const PeerProtocol::Sum& sum);
  Result<bool> advance(const PeerProtocol::Sum& sum);
  ExchangeBytes end(const PeerProtocol::Sum& sum);
  // A collective is broken. Throws, unless the recorder says why the run is over.
  void give_up(const Fault& fault);
  void wait_for_step(int turns);

  // peer_process_members.cpp
  ClientId self() const { return place_.clients.front(); }
  void begin_surviving();
  bool tend_sums();
  TrainingState* begin_trial(const PeerProtocol::Train& work);
  bool is_trial_void() const;
  void vote_for(PrivateUpdate update);
  void apply(const ElasticAllReduce::Counted& counted);
  void begin_anew(const Frame& model);
  bool take_order(const Frame& frame);
  void repeat_report();
  void register_again(const Fault& loss);

  bool pump(Clock::time_point deadline);
  void pump_all();
  void handle(const Frame& frame);
  void lose(const Fault& fault);

  const Options& options_;
  const std::uint64_t run_id_;
  const PeerPace pace_;
  const bool lockstep_, exchanges_gradients_;
  Client client_;
  std::unique_ptr<Topology> topology_;
  std::optional<PrivacyLedger> ledger_;  // with privacy.target_epsilon; since this process began
  Stopwatch stopwatch_{options_};

  // Before the collective, which may read their vectors until it is destroyed.
  std::optional<PeerProtocol> protocol_;
  std::optional<GradientExchange> exchange_;
  PeerPlace place_;
  std::optional<PeerProtocol::Sum> sum_;  // under way
  int sum_turns_ = 0;                     // calls of advance_sum() for it
  std::optional<ElasticAllReduce> sums_;  // over place_.links
  std::span<float> summed_;               // its input, and the place of the sum
  TrainingState trial_state_;
  std::optional<PrivateUpdate> common_update_;  // with common steps, until the round's verdict
  std::uint64_t exchange_link_ = 0;             // which of sums_' links exchange_ is for
  bool is_work_outdated_ = false;               // the model was replaced during it
  std::optional<Frame> last_report_;
  std::optional<Round> owed_report_;
  std::deque<PeerProtocol::Train> work_;
  std::optional<std::string> end_;
  bool failed_ = false;
  bool stopped_ = false;
  bool training_ = false;
  std::deque<Frame> set_aside_;  // for the recorder, while this process trains
  Clock::time_point last_heard_, last_look_;
  Clock::duration last_training_ = Clock::duration::max();
  Seconds device_s_ = 0;  // of an emulated device's training since the last report
};

}  // namespace gossamer
