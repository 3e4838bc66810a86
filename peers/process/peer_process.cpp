#include "peers/process/peer_process.h"

#include <algorithm>
#include <array>
#include <utility>

#include "client/intervals.h"
#include "client/session/answer_book.h"
#include "client/trainers/rules/training_rules.h"
#include "comms/codec.h"
#include "core/error.h"
#include "core/errors/run_ended.h"
#include "core/logging.h"
#include "core/metrics/emulation_note.h"
#include "core/settings/agreed_digest.h"
#include "core/settings/run_kind.h"
#include "core/settings/site_ledger.h"
#include "core/text/text.h"
#include "peers/process/peer_process_exchange.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kTrainingPollInterval{2};  // short, since neighbours may wait
constexpr std::chrono::microseconds kIdlePause{100};  // the pause between polls of an idle collective
constexpr int kBusyTurns = 50;                        // polls before the pauses begin
constexpr int kTurnsPerNetworkPoll = 16;              // polls of a step's collective per poll of the network
constexpr int kBusyStepTurns = 1 << 14;

}  // namespace

void sum_over(std::unique_ptr<Link> link, const Options& options, const Topology& topology,
              PeerPlace& place) {
  if (!has_update_compressor(options) || compresses_gradients(options)) {
    place.all_reduce = make_all_reduce(topology, std::move(link));
  } else {
    place.messages = std::make_unique<MessageExchange>(std::move(link));
  }
}

PeerProcess::PeerProcess(const Options& options, const FederatedData& data)
    : options_(options),
      run_id_(agreed_digest(options)),
      pace_(options),
      lockstep_(pace_.exchanges_together()),
      exchanges_gradients_(algorithms().make(options)->traits().exchanges_gradients),
      client_(options, data),
      topology_(topologies().make(options)),
      budget_(std::make_shared<AnswerBook>(options)) {
  if (!options.given("client.state_dir")) budget_->store_in(ledger_dir_of(options));  // a real site's
}

std::string PeerProcess::run(PeerPlace place) {
  place_ = std::move(place);
  if (place_.messages) place_.messages->time_with(stopwatch_);
  last_heard_ = Clock::now();
  protocol_.emplace(options_, *client_.model().layout(), place_.clients, exchanges_gradients_);
  if (place_.links) {
    start_elastic_sums();
  } else if (exchanges_gradients_) {
    begin_exchange(*place_.all_reduce);
  }
  while (!is_over()) {
    receive_pending();
    if (is_over()) break;
    if (sums_ && advance_elastic_sums()) continue;
    if (sum_ && advance_sum()) continue;
    const auto next = std::ranges::find_if(work_, [&](const auto& work) { return may_begin(work.round); });
    if (next == work_.end() || protocol_->is_done()) {
      if (sum_ && sum_turns_ >= kBusyTurns) {
        wait_for_collective();
      } else {
        receive_one(sum_ ? Clock::now() : Clock::now() + kExchangePoll);
      }
    } else {
      // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): it outlives its place in the queue
      const PeerProtocol::Train work = *next;
      if (!sums_ || !exchanges_gradients_) work_.erase(next);  // otherwise erased when the round counts
      const auto start = Clock::now();
      train(work);
      last_training_ = Clock::now() - start;
    }
  }
  static_cast<void>(place_.network->flush(Clock::now() + kFlushTime));
  if (failed_) throw RunEnded(*end_);
  return *end_;
}

// Returns whether the round may begin. A recorder in this process pauses during training, so let it record
// the earlier rounds first, unless training is so short that waiting for all reports would cost more.
bool PeerProcess::may_begin(Round round) const {
  constexpr std::chrono::milliseconds kShortTraining{50};
  return !lockstep_ || !place_.recorded_round || last_training_ < kShortTraining ||
         round <= place_.recorded_round() + 1 + pace_.max_rounds_ahead();
}

void PeerProcess::perform(PeerProtocol::Actions actions) {
  const Stopwatch::During exchanging(&stopwatch_, &TimeSpent::exchange_s);
  for (PeerProtocol::Action& action : actions) std::visit([this](auto& one) { perform(one); }, action);
}

void PeerProcess::perform(const PeerProtocol::Send& message) {
  place_.network->send(message.share.to, encode_share(run_id_, message.type, message.share));
}

void PeerProcess::perform(const PeerProtocol::Tell& told) {
  if (sums_ && told.frame.header.type == FrameType::report) last_report_ = told.frame;
  Frame frame = told.frame;
  if (frame.header.type == FrameType::report) report_times(frame.header.notes);
  place_.network->tell(frame);
}

void PeerProcess::report_times(Notes& notes) {
  stopwatch_.add_time_note(notes);
  auto spent = notes.get<TimeNote>();
  if (!spent || !place_.device_seconds) return;
  const Seconds device_s = std::exchange(device_s_, 0);
  notes.set(EmulationNote{device_s, std::max(0.0, spent->train_s - device_s)});
  spent->train_s = std::max(spent->train_s, device_s);
  notes.set(*spent);
}

// A peer that cannot go on says so to the others before its process ends.
void PeerProcess::perform(const PeerProtocol::Leave& farewell) {
  const Frame frame = encode_text(FrameType::leave, run_id_, farewell.client, farewell.reason);
  if (place_.record) place_.record(frame);  // may throw, with the message that all other peers get
  place_.network->tell(frame);
  static_cast<void>(place_.network->flush(Clock::now() + kFlushTime));
  throw RunError("client " + std::to_string(farewell.client) + ": " + farewell.reason);
}

void PeerProcess::perform(const PeerProtocol::Warn& warning) { log_warning(warning.text); }

void PeerProcess::begin_exchange(AllReduce& all_reduce) {
  ExchangeSettings settings =
      StepPlan(options_, client_.model(), *topology_, all_reduce.world_size()).settings_of(all_reduce.self());
  settings.stopwatch = &stopwatch_;
  settings.may_overlap = true;
  exchange_.emplace(all_reduce, *topology_, std::move(settings), [this](int turns) { wait_for_step(turns); });
}

// Polls the collective and the network between training steps. Returns whether the work is cancelled.
bool PeerProcess::poll_between_steps() {
  if (sum_) advance_sum();
  if (Clock::now() - last_poll_ < kTrainingPollInterval) return false;
  receive_pending();
  last_poll_ = Clock::now();
  return is_work_cancelled() || protocol_->is_done() || is_trial_void();
}

// Waits until `seconds` after `began`, to emulate a device. Returns whether the work is cancelled.
bool PeerProcess::wait_for_device(Clock::time_point began, Seconds seconds) {
  using Duration = std::chrono::duration<double>;
  const auto left = [&]() -> Duration { return Duration(seconds) - (Clock::now() - began); };
  const Stopwatch::During waiting(&stopwatch_, &TimeSpent::exchange_s);
  while (left() > Duration::zero()) {
    if (poll_between_steps()) return true;
    const Duration pause = std::min<Duration>(left(), sum_ ? kIdlePause : kTrainingPollInterval);
    receive_one(Clock::now() + std::chrono::ceil<Clock::duration>(pause));
  }
  return false;
}

void PeerProcess::train(const PeerProtocol::Train& work) {
  TrainingState* const state = sums_ ? begin_trial(work) : work.state;
  TrainTask task{work.client, work.round, {}, state, [this] { return poll_between_steps(); }};
  task.exchange = exchange_ ? &*exchange_ : nullptr;
  task.teachers = work.teachers;
  task.model_round = work.model_round;
  bool is_late = false;
  const Clock::time_point began = Clock::now();
  const Seconds whole = place_.device_seconds ? place_.device_seconds(work.client, work.round) : 0;
  Seconds paced = 0;
  const auto keep_pace = [&](double done) {
    return whole > 0 && wait_for_device(began, paced = done * whole);
  };
  if (exchanges_gradients_) task.is_late = keep_pace;
  if (pace_.backups() > 0) {
    task.is_late = [&](double done) {
      return is_late = keep_pace(done) || poll_between_steps() || protocol_->is_late(work.client, work.round);
    };
  }
  std::optional<Result<PrivateUpdate>> update;
  training_ = true;
  try {
    const Stopwatch::During training(&stopwatch_, &TimeSpent::train_s);
    update = client_.train(work.model.values, task);
    if (!is_late && keep_pace(1)) throw WorkCalledOff();
  } catch (const WorkCalledOff&) {
    training_ = false;
    return;
  } catch (const ExchangeBroken& broken) {
    training_ = false;
    return sums_ ? sums_->report_broken_link(broken.fault().peer) : handle_broken_collective(broken.fault());
  }
  training_ = false;
  device_s_ += paced;
  last_heard_ = Clock::now();  // time spent training does not count as the recorder's silence
  if (!*update && update->fault().code == FailureCode::raised && place_.is_site) {
    log_error(update->fault().reason);
    return perform(protocol_->failed(work.client, kWithheldReason));
  }
  if (!*update) return perform(protocol_->failed(work.client, update->fault()));
  if (!budget_->begin_update(work.client, work.round))
    return perform(
        PeerProtocol::Leave{work.client, "it is asked for more than privacy.target_epsilon allows"});
  budget_->store_charge(work.client);
  if (sums_ && exchanges_gradients_) return submit_update(std::move(*update).value());
  const ExchangeBytes exchanged = exchange_ ? exchange_->take_bytes() : ExchangeBytes{};
  const bool line_is_free = lockstep_ || place_.network->flush(Clock::now());
  if (is_late) protocol_->stopped_early(work.client);
  const Stopwatch::During compressing(&stopwatch_, &TimeSpent::compress_s);
  perform(protocol_->trained(work.client, std::move(*update).value(), exchanged, line_is_free));
}

// Polls the network now and then while a step waits for other peers. Throws if the work is cancelled.
void PeerProcess::wait_for_step(int turns) {
  const bool sleeps = place_.sleeping_link != nullptr && turns >= kBusyTurns;
  if (!sleeps && turns % kTurnsPerNetworkPoll != kTurnsPerNetworkPoll - 1) return;
  if (sleeps || turns >= kBusyStepTurns) {
    wait_for_collective();
  } else {
    receive_one(Clock::now());
  }
  if (is_work_cancelled() || is_trial_void()) throw WorkCalledOff();
}

// A peer that may train ahead does not sleep on the link, since the recorder's next grant gives it work.
void PeerProcess::wait_for_collective() {
  constexpr std::chrono::milliseconds kLongestSleep{20};
  const bool sleeps = place_.sleeping_link != nullptr && pace_.max_rounds_ahead() == 0;
  const Stopwatch::During exchanging(&stopwatch_, &TimeSpent::exchange_s);
  // The collective's next turn reports a fault.
  if (sleeps) static_cast<void>(place_.sleeping_link->pause(-1, 0, Clock::now() + kLongestSleep));
  receive_one(sleeps ? Clock::now() : Clock::now() + kIdlePause);
}

void PeerProcess::perform(const PeerProtocol::Sum& sum) {
  if (sums_) {
    summed_ = sum.vector;
    if (protocol_->repeatable_mean(sum.client) == nullptr)
      return sums_->start(ElasticAllReduce::Input::of(summed_));
    return sums_->start(
        ElasticAllReduce::Input::of(summed_.first(summed_.size() - 1), sum.weight, sum.context));
  }
  sum_ = sum;
  sum_turns_ = 0;
}

// Advances the all-reduce without waiting for live peers. Returns whether it has ended, complete or not.
bool PeerProcess::advance_sum() {
  const Stopwatch::During exchanging(&stopwatch_, &TimeSpent::exchange_s);
  const PeerProtocol::Sum sum = *std::exchange(sum_, std::nullopt);
  Result<bool> complete = false;
  try {
    if (sum_turns_ == 0) begin_collective(sum);
    complete = advance_collective(sum);
  } catch (const RunError& error) {  // this peer's numbers are not finite
    perform(protocol_->failed(sum.client, error.what()));
    return true;
  }
  sum_turns_ = std::min(sum_turns_ + 1, kBusyTurns);
  if (!complete) {
    handle_broken_collective(complete.fault());
  } else if (complete.value()) {
    const Stopwatch::During compressing(&stopwatch_, &TimeSpent::compress_s);
    perform(protocol_->summed(sum.client, end_collective(sum)));
  } else {
    sum_ = sum;
    return false;
  }
  return true;
}

void PeerProcess::begin_collective(const PeerProtocol::Sum& sum) {
  if (sum.mean) {
    place_.messages->start(sum.mean->routes(), *sum.mean);
  } else {
    place_.all_reduce->start(sum.vector);
  }
}

// Advances the sum or the compressed mean, and returns whether it is complete.
Result<bool> PeerProcess::advance_collective(const PeerProtocol::Sum& sum) {
  if (sum.mean) return place_.messages->progress();
  const auto complete = place_.all_reduce->progress();
  if (!complete) return complete.fault();
  return complete.value() == 1;
}

ExchangeBytes PeerProcess::end_collective(const PeerProtocol::Sum& sum) {
  if (sum.mean) return place_.messages->take_bytes();
  static_cast<void>(place_.all_reduce->finish(Clock::now()));
  return all_reduce_bytes(*topology_, place_.all_reduce->self(), place_.all_reduce->world_size(),
                          sum.vector.size());
}

void PeerProcess::handle_broken_collective(const Fault& fault) {
  if (fault.kind == FaultKind::malformed) {  // only this peer saw the invalid data, so it reports it
    return perform(PeerProtocol::Leave{
        place_.clients.front(),
        "invalid data from client " + std::to_string(fault.peer) + " (" + fault.reason + ")"});
  }
  // Wait for the recorder's reason: other peers may have heard of the real loss first, and left.
  const auto end = Clock::now() + place_.word_of_a_loss;
  while (!is_work_cancelled() && Clock::now() < end) receive_one(Clock::now() + kExchangePoll);
  if (is_work_cancelled()) return;
  throw RunError("client " + std::to_string(fault.peer) + " is lost (" + fault.reason +
                 "); topology.name = " + options_.text("topology.name") + " cannot go on without it");
}

void PeerProcess::receive_pending() {
  while (!is_work_cancelled() && receive_one(Clock::now())) {
  }
}

// Takes one frame, or waits for one; returns whether one came.
bool PeerProcess::receive_one(Clock::time_point deadline) {
  const Stopwatch::During exchanging(&stopwatch_, &TimeSpent::exchange_s);
  if (place_.between_frames) place_.between_frames();
  if (place_.stop_requested && !end_ && place_.stop_requested()) {
    for (const ClientId client : place_.clients)
      place_.network->tell(encode_text(FrameType::leave, run_id_, client, "stopped by a signal"));
    end_ = "signal";
    stopped_ = true;
    return false;
  }
  if (!training_ && !deferred_frames_.empty()) {
    const Frame frame = std::move(deferred_frames_.front());
    deferred_frames_.pop_front();
    place_.record(frame);
    return true;
  }
  const auto frame = place_.network->receive(deadline);
  if (frame) {
    handle_frame(frame.value());
    return true;
  }
  switch (frame.fault().kind) {
    case FaultKind::timeout:
      last_heard_ = std::max(last_heard_, place_.network->last_heard());
      if (!end_ && Clock::now() - last_heard_ > place_.patience)
        throw RunError("no message from the server for " + shortest(place_.patience.count()) + " s");
      return false;
    case FaultKind::disconnected:
      handle_loss(frame.fault());
      return true;
    case FaultKind::malformed:
    case FaultKind::failed:
      log_warning("dropped a frame: " + frame.fault().reason);
      return true;
  }
  return false;
}

void PeerProcess::handle_frame(const Frame& frame) {
  switch (frame.header.type) {
    case FrameType::share:
    case FrameType::difference:
      if (auto share = decode_share(frame)) {
        const Stopwatch::During compressing(&stopwatch_, &TimeSpent::compress_s);
        perform(protocol_->arrived(frame.header.type, std::move(share).value()));
      }
      return;
    case FrameType::ready:  // urgent, and safe during training: it triggers no evaluation
      if (place_.record) place_.record(frame);
      return;
    case FrameType::report:
    case FrameType::state:
    case FrameType::leave:
      if (sums_ && frame.header.type == FrameType::report) owed_report_ = frame.header.round;
      if (!place_.record) return;
      if (training_) {
        deferred_frames_.push_back(frame);  // the recorder may evaluate, which needs this process's replica
      } else {
        place_.record(frame);
      }
      return;
    default:
      break;
  }
  last_heard_ = Clock::now();
  switch (frame.header.type) {
    case FrameType::refuse:
      throw ConfigError("refused by the server: " + decode_text(frame).value_or("no reason"));
    case FrameType::finish:
      end_ = decode_text(frame).value_or("no reason");
      failed_ = is_failure(frame);
      break;
    case FrameType::lost:
      lose_peer(frame.header.client);
      break;
    default:
      if (!sums_ || !handle_order(frame)) perform(protocol_->heard(frame));
  }
}

void PeerProcess::handle_loss(const Fault& fault) {
  if (fault.peer < 0) {
    if (end_) return;
    if (sums_ && place_.register_again) return register_again(fault);
    throw RunError("the server is lost, or has dropped this peer after a silence: " + fault.reason);
  }
  // The recorder warns of real losses. A neighbour that hears of the end first disconnects too.
  if (!end_ && !protocol_->has_completed_run() && !protocol_->is_lost(fault.peer))
    log_info("the link to client " + std::to_string(fault.peer) + " has ended: " + fault.reason);
  lose_peer(fault.peer);
}

// The other peer may be alive, so the recorder has to hear that the graph lacks this link.
void PeerProcess::lose_peer(ClientId other) {
  if (topology_->kind() == TopologyKind::gossip && !protocol_->is_lost(other))
    place_.network->tell(
        encode_signal(FrameType::lost, run_id_, self(), 0, static_cast<std::uint64_t>(other)));
  perform(protocol_->lost(other));
}

}  // namespace gossamer
