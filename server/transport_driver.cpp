#include "server/transport_driver.h"

#include <algorithm>
#include <set>

#include "comms/codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/run_ended.h"
#include "server/intervals.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kLookInterval{10};  // how often children at rest are heard

// Who wants no deadline may give one beyond what a clock counts to.
std::chrono::duration<double> seconds(Seconds s) {
  constexpr Seconds kLongest = 1e9;
  return std::chrono::duration<double>(std::min(s, kLongest));
}

}  // namespace

TransportDriver::TransportDriver(const Options& options, Transport& transport, LocalClients local,
                                 TransportDriverSettings settings)
    : options_(options),
      transport_(transport),
      local_(std::move(local)),
      settings_(std::move(settings)),
      run_id_(options.digest()),
      on_request_(options.text("sync.pull") == "on_request"),
      encoder_(run_id_),
      claims_(transport),
      wait_(options, settings_.farewell.has_value()),
      local_models_(static_cast<std::size_t>(options.integer("server.shards"))) {
  if (settings_.shards != nullptr) gate_.emplace(static_cast<std::size_t>(options.integer("server.shards")));
}
std::string TransportDriver::run(Coordinator& coordinator, RunKeeper& keeper,
                                 const std::function<bool()>& stop_requested, Journal* journal) {
  coordinator_ = &coordinator;
  keeper_ = &keeper;
  time_offset_ = keeper.time_offset();
  first_version_ = coordinator.version();
  if (journal != nullptr) take_up(*journal);
  start_ = Clock::now();
  for (const ClientId client : local_.clients) join(client);
  for (const ClientId client : local_.clients) {
    if (local_.go_on && !gate_) perform(tell(Ready{client}));
  }
  return drive(stop_requested);
}
std::string TransportDriver::run(EdgeAggregator& aggregator, ParentLink& parent,
                                 const std::function<bool()>& stop_requested) {
  coordinator_ = &aggregator;
  parent_ = &parent;
  start_ = Clock::now();
  return drive(stop_requested);
}
std::string TransportDriver::drive(const std::function<bool()>& stop_requested) {
  try {
    return drive_to_end(stop_requested);
  } catch (const RunError& error) {
    if (!finish_) say_goodbye({false, error.what()});  // a shard was lost in the middle of something
    throw;
  }
}
std::string TransportDriver::drive_to_end(const std::function<bool()>& stop_requested) {
  while (!finish_) {
    if (stop_requested()) {
      if (!settings_.end_clients) peers_.clear();
      say_goodbye({true, "signal"});
      return "signal";
    }
    hear_all(wait_.due(now()));
    if (finish_) break;
    // A client that returns has the whole deadline.
    if (deadline_ && wait_.is_on()) deadline_->second = now() + options_.real("cohort.deadline_s");
    if (deadline_ && now() >= deadline_->second) {
      const Round round = deadline_->first;
      deadline_.reset();
      perform(tell(Deadline{round}));
      continue;
    }
    for (const ClientId client : returning_.lost(Clock::now())) {
      log_warning(coordinator_->children().name_of(client) + " has not come back");
      note(client, coordinator_->progress().round, "lost: it has not come back");
      leave(client, "it has not come back");
    }
    Clock::time_point wake = Clock::now() + (has_local_work() ? std::chrono::milliseconds{0} : kDriverPoll);
    if (deadline_)
      wake = std::min(wake,
                      Clock::now() + std::chrono::ceil<Clock::duration>(seconds(deadline_->second - now())));
    if (parent_ != nullptr) {
      listen_to_parent(wake);
      if (finish_) break;
    }
    if (!begun_ && settings_.farewell) wait_in_the_lobby();  // mpirun starts all ranks at once
    auto message = next(wake);
    count_control();
    if (message) {
      handle(message.value());
    } else if (message.fault().kind == FaultKind::disconnected) {
      flood_.forget(message.fault().peer);
      lose_rank(message.fault().peer, message.fault().reason);
    } else if (message.fault().kind == FaultKind::malformed) {
      drop("dropped a frame: " + message.fault().reason);
      expel_rank(message.fault().peer, message.fault().reason);
    } else if (has_local_work()) {
      do_local_work();
    }
  }
  // Who starts a run again that has failed wants another outcome.
  if (journal_ != nullptr && !finish_->success) journal_->end();
  say_goodbye(*finish_);
  if (!finish_->success && parent_ != nullptr && parent_->is_over()) throw RunEnded(finish_->reason);
  if (!finish_->success) throw RunError(finish_->reason);
  return finish_->reason;
}
void TransportDriver::perform(const Actions& first) {
  Actions actions = first;
  while (!actions.empty()) {
    Actions following;
    for (const Action& action : actions) {
      if (const auto* send = std::get_if<SendModel>(&action)) start(*send);
      if (const auto* abandon = std::get_if<Abandon>(&action)) call_off(*abandon);
      if (const auto* refusal = std::get_if<Refuse>(&action)) refuse(*refusal);
      if (const auto* commit = std::get_if<Commit>(&action)) following = record(*commit);
      if (const auto* report = std::get_if<Report>(&action)) parent_->send(report->update);
      if (const auto* scaled = std::get_if<Scaled>(&action)) keeper_->note(*scaled);
      if (const auto* finish = std::get_if<Finish>(&action)) finish_ = *finish;
    }
    actions = std::move(following);
  }
}
// Who speaks next is known: the parent where the children rest, and otherwise a child.
void TransportDriver::listen_to_parent(Clock::time_point& wake) {
  const bool rests = parent_->is_awaited();
  const bool was_welcome = parent_->first_version().has_value();
  perform(parent_->listen(rests ? std::min(wake, Clock::now() + kLookInterval) : Clock::now(), now()));
  if (rests) wake = Clock::now();
  if (!was_welcome && parent_->first_version()) {
    for (const auto& [client, peer] : peers_)
      static_cast<void>(transport_.send(peer.rank, welcome_for(client)));
  }
  parent_->answer_show([this](Round version) { save_remote_states(version); });
}
// The payload is hashed once; each client gets it with a header of its own.
void TransportDriver::start(const SendModel& send) {
  if (keeper_ != nullptr && !keeper_->spend(send)) {
    finish_ = {true, RunKeeper::kOutOfBudget};
    return;
  }
  // A client that is ahead of what the disk has could not be followed after a power failure.
  if (journal_ != nullptr) journal_->sync();
  if (!std::exchange(begun_, true) && keeper_ != nullptr) keeper_->work_begins();
  if (send.deadline) deadline_ = {send.round, *send.deadline};
  const Frame& model =
      encoder_.encode(send.round, send.clients.front(), send.model, {}, send.terms, send.bases).first;
  for (const ClientId client : send.clients) {
    if (gate_) gate_->served(client, send.round);
    const auto held = held_.extract(client);
    const bool has_answer = held && held.mapped() == send.round && send.terms.task == WorkTerms::kTrain;
    const Frame frame =
        has_answer ? encode_signal(FrameType::repeat, run_id_, client, send.round) : readdress(model, client);
    if (keeper_ != nullptr && counts_models_) keeper_->count_down(frame.wire_bytes());
    if (const auto peer = peers_.find(client); peer != peers_.end()) {
      flood_.ask(client, on_request_ ? 2 : 1);
      if (settings_.board != nullptr) settings_.board->asked(client, now());
      static_cast<void>(transport_.send(peer->second.rank, frame));  // a lost peer is reported by receive()
    } else if (local_.answer && !returning_.is_missing(client)) {
      if (auto models = local_models_.add(0, frame)) local_work_.push_back(std::move(*models));
    }
  }
  // Before this process trains: a transport without a thread of its own sends only while it is called.
  if (!local_work_.empty()) static_cast<void>(transport_.flush(Clock::now() + kDriverFlush));
}
void TransportDriver::call_off(const Abandon& abandon) {
  for (const ClientId client : abandon.clients) {
    std::erase_if(local_work_, [&](const Parcel& work) {
      return work.header().client == client && work.header().round == abandon.round;
    });
    local_models_.drop(client, abandon.round);
    if (const auto peer = peers_.find(client); peer != peers_.end()) {
      static_cast<void>(transport_.send(peer->second.rank,
                                        encode_signal(FrameType::cancel, run_id_, client, abandon.round)));
    }
  }
}
void TransportDriver::refuse(const Refuse& refusal) {
  log_warning(describe(refusal, coordinator_->children()));
  note(refusal.client, refusal.round, refusal.reason);
  if (settings_.board != nullptr) settings_.board->refused(refusal.client, refusal.reason);
  if (const auto peer = peers_.find(refusal.client); peer != peers_.end())
    static_cast<void>(transport_.send(
        peer->second.rank, encode_rejection(run_id_, refusal.client, refusal.round, refusal.reason, false)));
}
void TransportDriver::note(ClientId client, Round round, const std::string& reason) {
  if (keeper_ != nullptr) keeper_->note({coordinator_->children().name_of(client), round, reason});
}
void TransportDriver::expel(ClientId client, Round round, const std::string& reason) {
  log_warning(coordinator_->children().name_of(client) + " is out of the run: " + reason);
  note(client, round > 0 ? round : coordinator_->progress().round, reason);
  if (const auto peer = peers_.find(client); peer != peers_.end()) {
    static_cast<void>(
        transport_.send(peer->second.rank, encode_rejection(run_id_, client, round, reason, true)));
    peers_.erase(peer);
  }
  leave(client, reason);
}
void TransportDriver::expel_rank(Rank rank, const std::string& reason) {
  for (const ClientId client : clients_of(rank)) expel(client, 0, reason);
}
void TransportDriver::wait_in_the_lobby() {
  const std::int64_t population = coordinator_->population();
  const std::int64_t needed =
      settings_.start_clients > 0 ? std::min(settings_.start_clients, population) : population;
  const auto is_here = [&](ClientId client) { return coordinator_->is_present(client); };
  if (const auto news = lobby_.news(coordinator_->children(), population, needed, is_here, Clock::now()))
    log_info(*news);
}
// One client's; the others' frames are looked at in between. Answers come before training that nobody waits
// for.
void TransportDriver::do_local_work() {
  if (local_work_.empty()) {
    const FrameHeader model = local_training_.front();
    local_training_.pop_front();
    local_.go_on(model);
    return ready(model.client);
  }
  const Parcel models = std::move(local_work_.front());
  local_work_.erase(local_work_.begin());
  auto received = pass_through(models);
  auto update = received ? local_.answer(received.value()) : std::move(received);
  if (update) update = pass_through(update.value());
  if (!update) return expel(models.header().client, models.header().round, update.fault().reason);
  if (local_.go_on) local_training_.push_back(models.header());
  for (std::size_t s = 1; s < update.value().frames(); ++s)
    static_cast<void>(transport_.send(settings_.shards->rank_of(s), update.value()[s]));
  handle_update(update.value().first);
}
void TransportDriver::take_in(const CompressedUpdate& update) {
  if (wait_.is_on()) {
    hear(Arrived{update});
  } else {
    const Actions actions = tell(Arrived{update});
    if (keeper_ != nullptr) keeper_->show(coordinator_->progress());
    perform(actions);
  }
  if (asked_.erase(update.info.client) > 0) ready(update.info.client);
}
// Where parts of its update are still on their way, it asks once they are here.
void TransportDriver::ready(ClientId client) {
  if (gate_ && gate_->is_open(client)) {
    asked_.insert(client);
  } else {
    hear(Ready{client});
  }
}
// Both directions: what this side sent, by the transport's own count, and what it received.
void TransportDriver::count_control() {
  if (keeper_ == nullptr) return;
  const std::uint64_t sent = transport_.traffic().control_bytes;
  keeper_->count_control(sent - control_counted_);
  control_counted_ = sent;
}
Seconds TransportDriver::now() const {
  if (returning_.nobody_yet()) return time_offset_;
  return time_offset_ + std::chrono::duration<double>(Clock::now() - start_).count();
}

}  // namespace gossamer
