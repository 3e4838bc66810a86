#include "server/driver/transport_driver.h"

#include <algorithm>
#include <set>
#include <utility>

#include "core/cohort/cohort_size.h"
#include "core/cohort/tie_break.h"
#include "core/error.h"
#include "core/errors/run_ended.h"
#include "core/logging.h"
#include "core/overloaded.h"
#include "core/settings/emulated_devices.h"
#include "core/settings/sync_kind.h"
#include "server/driver/farewell.h"
#include "server/driver/intervals.h"
#include "server/driver/revoked_keys.h"
#include "server/driver/stall_watch.h"
#include "server/driver/update_store.h"
#include "server/keeper/time_book.h"
#include "server/sums/second_server_turn.h"

namespace gossamer {
namespace {

constexpr std::size_t kMostWaitLines = 20;
// After a signal, for a round inside which the run cannot be saved. Ranks and shards stay a little longer.
constexpr std::chrono::seconds kLastRoundTime{3};

std::set<ClientId> absent_children(const Coordinator& coordinator) {
  std::set<ClientId> absent;
  const ClientId first = coordinator.children().first;
  for (ClientId child = first; child < first + coordinator.population(); ++child) {
    if (!coordinator.is_present(child)) absent.insert(child);
  }
  return absent;
}

bool drops_late_clients(const Options& options) {
  return ends_rounds_early(options) || options.real("cohort.deadline_s") > 0;
}

TimeBook::Pace pace_below(const Coordinator& coordinator, const Options& options) {
  const bool lockstep = in_lockstep(options);
  if (coordinator.children().are_aggregators) return {.lockstep = lockstep};
  // An aggregator has its share of the cohort.
  const std::int64_t cohort = cohort_size(options) * coordinator.population() / options.integer("data.clients");
  return {std::max<std::int64_t>(cohort, 1), lockstep};
}

// Without that rank's clients, the job would finish as if nothing had happened.
void end_job_if_rank_has_stopped(const Frame& frame) {
  if (frame.header.type != FrameType::leave) return;
  const std::string reason = decode_text(frame).value_or("");  // an aggregator's is its run's end
  if (reason != "stopped by a signal" && reason != "signal") return;
  throw RunError("the rank of client " + std::to_string(frame.header.client) + " was stopped by a signal");
}

// Clients that share a process or a link get their turns in the order of sending.
SendModel in_fair_order(SendModel send, const Options& options) {
  const auto seed = static_cast<std::uint64_t>(options.integer("run.seed"));
  std::ranges::sort(send.clients, {}, [&](ClientId client) { return tie_break(seed, client, send.round); });
  return send;
}

}  // namespace

TransportDriver::TransportDriver(const Options& options, Transport& transport, LocalClients local,
                                 TransportDriverSettings settings)
    : options_(options),
      transport_(transport),
      settings_(std::move(settings)),
      local_(std::move(local), static_cast<std::size_t>(options.integer("server.shards"))),
      wait_(options, settings_.farewell.has_value()) {}

std::string TransportDriver::run(Coordinator& coordinator, RunKeeper& keeper,
                                 const std::function<bool()>& stop_requested, Journal* journal) {
  assemble(coordinator, &keeper);
  if (journal != nullptr) take_up(*journal);
  if (journal == nullptr) unjournaled_ = &keeper;
  if (journal == nullptr && !settings_.farewell && avoids_stalled_ranks(options_))
    stalls_ = std::make_shared<StallWatch>();
  clock_.restart();
  for (const ClientId client : local_.clients()) join(client);
  for (const ClientId client : local_.clients()) {
    if (local_.trains_on() && settings_.shards == nullptr) hear({Ready{client}});
  }
  return drive(stop_requested);
}

std::string TransportDriver::run(EdgeAggregator& aggregator, ParentLink& parent,
                                 const std::function<bool()>& stop_requested) {
  parent_ = &parent;
  assemble(aggregator, nullptr);
  return drive(stop_requested);
}

void TransportDriver::assemble(Coordinator& coordinator, RunKeeper* keeper) {
  const bool under_mpirun = !settings_.farewell;
  run_.emplace(coordinator, keeper, clock_);
  // As in a simulation, the time then counts from the first round.
  if (emulates_devices(options_)) clock_.pause();
  run_->times().set_pace(pace_below(coordinator, options_));
  connections_.emplace(options_, coordinator.layout(), transport_,
                       Connections::Rules{.children = coordinator.children(),
                                          .population = coordinator.population(),
                                          .guards_floods = !under_mpirun,
                                          .answers = {FrameType::update, FrameType::ready, FrameType::cancel},
                                          .board = settings_.board});
  states_.emplace(
      options_, transport_, settings_.shards, *connections_,
      RemoteStates::Origin{coordinator.version(), settings_.shared_checkpoint_dir, under_mpirun, parent_});
  relay_.emplace(options_, transport_, settings_.shards, *connections_, *run_, local_);
  events_.emplace(options_, *connections_, *run_, *relay_, settings_.board);
  actions_.emplace(options_, *connections_, *run_, *relay_, local_, settings_.board);
}

// An earlier process may have been killed in the middle of a round.
void TransportDriver::take_up(Journal& journal) {
  Actions undone = run_->take_up(journal);
  const std::vector<ClientId> present = run_->coordinator().present();
  if (run_->has_begun()) connections_->returning().expect({present.begin(), present.end()});
  perform(std::move(undone));
  if (run_->has_begun() && !finish_)
    log_info("going on inside round " + std::to_string(run_->coordinator().progress().round) + " with " +
             std::to_string(present.size()) + " clients, once they are back");
}

std::string TransportDriver::drive(const std::function<bool()>& stop_requested) {
  try {
    while (!finish_ && !stop_requested()) step();
    is_stopping_ = true;
    const Clock::time_point last = Clock::now() + kLastRoundTime;
    while (!finish_ && unjournaled_ != nullptr && !unjournaled_->try_to_stop(run_->coordinator()) &&
           Clock::now() < last)
      step();
    if (unjournaled_ != nullptr && finish_ && finish_->reason == "signal") finish_.reset();
  } catch (const RunError& error) {
    const std::string place = parent_ == nullptr ? "at the server: " : "";
    if (!finish_) say_goodbye({false, place + error.what()}, stop_requested);  // a lost shard, a full disk
    throw;
  }
  if (!finish_ && !settings_.end_clients) connections_->remove_all();
  const Finish end = finish_.value_or(Finish{true, "signal"});
  if (!end.success) run_->give_up();
  say_goodbye(end, stop_requested);
  if (!end.success && parent_ != nullptr && parent_->is_over()) throw RunEnded(end.reason);
  if (!end.success) throw RunError(end.reason);
  return end.reason;
}

void TransportDriver::step() {
  tell(wait_.due(clock_.now()));
  if (finish_) return;
  // A client that returns has the whole deadline.
  if (const double length = options_.real("cohort.deadline_s"); wait_.is_on() && length > 0) clock_.renew_deadline(length);
  if (const auto round = clock_.take_passed_deadline()) {
    tell(wait_.go_on(run_->coordinator()));  // a question has a deadline of its own
    return tell({Deadline{*round}});
  }
  if (Clock::now() >= next_look_) look_for_revoked();
  if (finish_) return;
  for (const ClientId client : connections_->returning().lost(Clock::now())) hear(events_->give_up(client));
  Clock::time_point wake = local_.next_due(clock_.wake(local_.has_work() ? std::chrono::milliseconds{0} : kDriverPoll));
  if (parent_ != nullptr) listen_to_parent(wake);
  if (finish_) return;
  if (!run_->has_begun() && settings_.farewell)  // mpirun starts all ranks at once
    connections_->wait_in_lobby(settings_.start_clients,
                                [&](ClientId client) { return run_->coordinator().is_present(client); });
  Result<Message> received = states_->receive(wake);
  if (stalls_) watch_ranks(received);
  if (std::exchange(have_stalls_changed_, false)) perform(run_->avoid(stalled_clients()));
  if (!finish_) take(std::move(received));
}

void TransportDriver::watch_ranks(const Result<Message>& received) {
  if (received && stalls_->heard(received.value().from, clock_.now())) {
    if (connections_->clients_of(received.value().from).empty()) return;  // a shard
    log_info("rank " + std::to_string(received.value().from) + " answers again");
    have_stalls_changed_ = true;
  } else if (!received && received.fault().kind == FaultKind::timeout) {
    const StallWatch::Findings findings = stalls_->look(clock_.now());
    for (const Rank rank : findings.to_probe) {
      if (const auto clients = connections_->clients_of(rank); !clients.empty())
        connections_->send(clients[0], encode_signal(FrameType::show, options_.digest(), clients[0], kProbeRound));
    }
    for (const Rank rank : findings.stalled) {
      if (connections_->clients_of(rank).empty()) continue;
      log_warning("rank " + std::to_string(rank) + " is stalled; its clients are not drawn until it answers");
      have_stalls_changed_ = true;
    }
  }
}

std::vector<ClientId> TransportDriver::stalled_clients() const {
  std::vector<ClientId> stalled;
  for (const Rank rank : stalls_->stalled())
    std::ranges::copy(connections_->clients_of(rank), std::back_inserter(stalled));
  return stalled;
}

void TransportDriver::look_for_revoked() {
  next_look_ = Clock::now() + std::chrono::seconds(1);
  const Coordinator& coordinator = run_->coordinator();
  if (!settings_.farewell || coordinator.children().are_aggregators) return;
  for (const ClientId client : wait_.missing()) {
    if (is_revoked(options_, client, true)) tell(wait_.give_up(client));
  }
  if (run_->has_begun() || parent_ != nullptr || coordinator.present().empty()) return;
  const ClientId first = coordinator.children().first;
  for (ClientId client = first; client < first + coordinator.population(); ++client) {
    if (!coordinator.is_present(client) && !is_revoked(options_, client, false)) return;
  }
  if (std::ssize(coordinator.present()) < coordinator.population()) hear({Begin{}});
}

// Who speaks next is known: the parent if the children rest, and otherwise a child.
void TransportDriver::listen_to_parent(Clock::time_point& wake) {
  constexpr std::chrono::milliseconds kLookInterval{10};  // how often children at rest are heard
  const bool rests = parent_->is_awaited();
  const bool was_welcome = parent_->first_version().has_value();
  perform(parent_->listen(rests ? std::min(wake, Clock::now() + kLookInterval) : Clock::now(), clock_.now()));
  if (rests) wake = Clock::now();
  if (!was_welcome && parent_->first_version()) {
    for (const ClientId child : connections_->clients())
      states_->welcome(child, run_->coordinator().version());
  }
  parent_->answer_show([this](Round version) {
    if (parent_->checkpoint_dir().empty()) return states_->announce(version);
    states_->save(version);
  });
}

void TransportDriver::take(Result<Message> received) {
  run_->count_control(transport_.traffic(), received);
  if (!received && received.fault().kind == FaultKind::timeout && local_.has_work()) {
    LocalQueue::Outcome outcome = local_.work();
    if (auto* const update = std::get_if<Parcel>(&outcome); update != nullptr && settings_.store)
      update->first = settings_.store->keep(std::move(update->first));
    return hear(events_->take(outcome));
  }
  if (auto events = relay_->take(received)) return hear(std::move(*events));
  std::visit(Overloaded{
                 [](std::monostate) {},
                 [&](const Connections::Applicant& applicant) { admit(applicant); },
                 [&](Frame frame) {
                   if (!settings_.farewell && !is_stopping_) end_job_if_rank_has_stopped(frame);
                   if (settings_.store) frame = settings_.store->keep(std::move(frame));
                   hear(events_->take(frame), true);
                 },
                 [&](const Connections::Lost& lost) {
                   for (const ClientId client : lost.clients)
                     hear(events_->lose(client, lost.reason), wait_.is_final_loss(lost.code));
                 },
                 [&](const Connections::Garbled& bad) {
                   for (const ClientId client : bad.clients)
                     hear(events_->expel(client, 0, bad.reason), true);
                 },
             },
             connections_->take(std::move(received)));
}

void TransportDriver::admit(const Connections::Applicant& applicant) {
  const Coordinator& coordinator = run_->coordinator();
  const ClientId client = applicant.client;
  const bool is_present = coordinator.is_present(client);
  // With shards, the holder of the id may still be waiting for its other connections.
  const Connections::Seat seat = connections_->seat(applicant, is_present || settings_.shards != nullptr);
  if (seat == Connections::Seat::none) return;
  actions_->note_held_update(client, applicant.hello.held);
  states_->welcome(client, coordinator.version());
  if (seat == Connections::Seat::same && is_present) return;
  events_->registered(client, applicant.hello);
  join(client);
  const std::int64_t enough = settings_.start_clients;
  if (!run_->has_begun() && enough > 0 && std::ssize(coordinator.present()) >= enough) hear({Begin{}});
}

void TransportDriver::join(ClientId client) {
  if (const auto missing = wait_.missing(); missing.size() <= kMostWaitLines && std::ranges::count(missing, client) > 0)
    log_info(run_->name_of(client) + " is back");
  if (settings_.farewell || run_->coordinator().children().are_aggregators) {
    run_->times().join(client, client, run_->name_of(client));
  } else {
    const Rank rank = connections_->rank_of(client).value_or(0);
    run_->times().join(client, rank, "rank " + std::to_string(rank));
  }
  if (run_->has_begun()) clock_.resume();
  actions_->count_models(!connections_->returning().comes(client, Clock::now()));
  hear(events_->join(client));
  actions_->count_models(true);
}

void TransportDriver::hear(std::vector<Event> events, bool is_final) {
  for (Event& event : events) {
    if (const auto* arrived = std::get_if<Arrived>(&event); arrived != nullptr && stalls_)
      stalls_->updated(arrived->update.info.client, clock_.now());
    if (!run_->has_begun()) {
      perform(run_->tell(std::move(event)));
      continue;
    }
    const std::size_t missed = wait_.missing().size();
    std::vector<Event> due = wait_.hear(std::move(event), run_->coordinator(), clock_.now(), is_final);
    const std::vector<ClientId> missing = wait_.missing();
    const auto may_return = [&](ClientId client) { return !is_revoked(options_, client, true); };
    if (missing.size() > missed && missed < kMostWaitLines && std::ranges::any_of(missing, may_return)) log_warning(wait_.describe(run_->coordinator().children()));
    tell(std::move(due));
  }
}

void TransportDriver::tell(std::vector<Event> events) {
  for (Event& event : events) {
    if (!finish_) perform(run_->tell(std::move(event)));
  }
}

void TransportDriver::perform(Actions actions) {
  Actions following;
  const Overloaded carry_out{
      [&](const SendModel& send) {
        if (!is_for_second_server(send)) return start(send);
        following = run_->ask_second_server(send);
      },
      [&](const Abandon& abandon) { actions_->call_off(abandon); },
      [&](const Refuse& refusal) { actions_->refuse(refusal); },
      [&](const Commit& commit) { following = record(commit); },
      [&](const Report& report) {
        if (!report.note.empty())
          log_warning("round " + std::to_string(report.update.info.round) + ": " + report.note);
        CompressedUpdate update = report.update;
        if (const auto note = run_->times().take_mean_work()) update.info.notes.set(*note);
        if (const auto note = run_->times().take_emulation()) update.info.notes.set(*note);
        parent_->send(update);
      },
      [&](const Scaled& scaled) { run_->note(scaled); },
      [&](const Finish& finish) { finish_ = finish; },
      [](const Wake&) {},  // only for virtual clocks
  };
  for (; !actions.empty(); actions = std::exchange(following, {})) {
    for (const Action& action : actions) std::visit(carry_out, action);
  }
}

void TransportDriver::start(const SendModel& send) {
  if (!run_->has_begun()) clock_.resume();
  if (!run_->begin_work(send)) {
    finish_ = {true, RunKeeper::kOutOfBudget};
    return;
  }
  for (std::size_t i = 0; stalls_ && i < send.clients.size(); ++i) stalls_->asked(send.clients[i], clock_.now());
  const bool speed_counts = drops_late_clients(options_) || options_.text("cohort.sampler") == "utility";
  actions_->send(speed_counts ? in_fair_order(send, options_) : send);
  if (local_.has_models()) flush_before_training();
}

// A transport without a thread of its own sends only while it is called. A run that can go on without a
// straggler waits only as long as its new models need at about 1 Gbit/s.
void TransportDriver::flush_before_training() {
  constexpr std::chrono::milliseconds kHandshake{2};
  constexpr std::chrono::nanoseconds kPerByte{10};
  const std::uint64_t sent = transport_.traffic().model_bytes;
  const auto bytes = static_cast<std::int64_t>(sent - std::exchange(flushed_model_bytes_, sent));
  Clock::duration patience = kDriverFlush;
  if (drops_late_clients(options_) || !in_lockstep(options_))
    patience = std::min<Clock::duration>(patience, kHandshake + bytes * kPerByte);
  static_cast<void>(transport_.flush(Clock::now() + patience));
}

Actions TransportDriver::record(const Commit& commit) {
  actions_->release_model();
  if (states_->is_due(commit.metrics.round)) save_states_of_ranks(commit.metrics.round);
  Actions following = run_->record(commit);
  if (settings_.board != nullptr) settings_.board->name_straggler(run_->times().straggler());
  return following;
}

// A run that goes on without a stalled rank leaves out the checkpoints that would need it, but for the last.
void TransportDriver::save_states_of_ranks(Round round) {
  unjournaled_->folder().check_still_held();
  const bool may_skip = stalls_ && round < options_.integer("run.rounds");
  const auto is_held_up = [&] { return may_skip && !stalled_clients().empty(); };
  const auto gives_up = [&](const Result<Message>& received) {
    if (stalls_) watch_ranks(received);
    return is_held_up();
  };
  if (is_held_up() || !states_->save(round, gives_up)) unjournaled_->skip_checkpoint(round);
}

void TransportDriver::say_goodbye(const Finish& end, const std::function<bool()>& stop_requested) {
  if (parent_ != nullptr) parent_->say_goodbye(end.reason);
  if (settings_.shards != nullptr) settings_.shards->ended(end);  // the model may still be asked for
  events_->log_update_counts();
  // Outside lockstep the other aggregators may finish a short run before this one's children have all come.
  // A run in lockstep that is stopped for lack of them ends at once.
  const bool is_given_up = end.reason == "signal" && in_lockstep(options_);
  if (parent_ != nullptr && !run_->has_begun() && end.success && !is_given_up)
    connections_->returning().expect(absent_children(run_->coordinator()));
  const bool has_foreign_loops =
      options_.schema().find("server.tensors_only") != nullptr && options_.flag("server.tensors_only");
  Farewell farewell{end, settings_.farewell, finish_.has_value(), end.reason == "signal" && has_foreign_loops,
                    stop_requested};
  if (end.success && end.reason != "signal" && options_.text("cohort.wait_for") == "each" &&
      !run_->coordinator().children().are_aggregators)
    farewell.for_lost = std::chrono::duration<double>(std::min(options_.real("cohort.wait_s"), 1e9));
  run_->count_control(transport_.traffic(), send_off(farewell, options_, transport_, *connections_));
}

}  // namespace gossamer
