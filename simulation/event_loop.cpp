#include "simulation/event_loop.h"

#include <algorithm>
#include <numeric>
#include <stdexcept>
#include <utility>

#include "comms/codec.h"
#include "core/cohort/tie_break.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/notes/partial_note.h"
#include "core/notes/skip.h"
#include "core/notes/tau_report.h"
#include "core/overloaded.h"
#include "core/settings/sync_kind.h"
#include "core/text/text.h"
#include "core/work_terms.h"
#include "server/sums/second_server_turn.h"
#include "simulation/energy_meter.h"

namespace gossamer {
namespace {

constexpr const char* kBudgetSpent = "its energy.budget_j is spent";

// Named metrics take no virtual time, so that the length of an update can be known before its training.
std::size_t timed_bytes(const Parcel& update) {
  const std::size_t metrics = update.header().notes.find(NoteKind::named_metrics).size();
  return update.wire_bytes() - (metrics > 0 ? Notes::kHeadBytes + metrics : 0);
}

}  // namespace

EventLoop::EventLoop(const Options& options, VirtualClients& clients, Lengths update_lengths)
    : clients_(clients),
      devices_(options),
      encoder_(options.digest()),
      on_request_(options.text("sync.pull") == "on_request"),
      update_lengths_(std::move(update_lengths)),
      update_bytes_(std::accumulate(update_lengths_.begin(), update_lengths_.end(), std::size_t{0})),
      divided_(options.integer("server.shards") > 1),
      lines_(options),
      lockstep_(sync_policies().make(options)->lockstep()),
      min_size_(options.integer("cohort.min_size")) {
  if (lockstep_ && options.text("sync.late") == "finish") busy_until_.emplace();
  if (options.flag("energy.modelled")) meter_ = std::make_shared<EnergyMeter>(devices_);
  const bool speed_counts = options.real("cohort.deadline_s") > 0 || options.text("cohort.sampler") == "utility";
  if (ends_rounds_early(options) || (speed_counts && lines_.limited()))
    tie_seed_ = static_cast<std::uint64_t>(options.integer("run.seed"));
}

std::unique_ptr<Coordinator> EventLoop::with_energy(std::unique_ptr<Coordinator> coordinator) const {
  if (meter_) return saving_meter(std::move(coordinator), meter_);
  return coordinator;
}

std::string EventLoop::run(Coordinator& coordinator, RunKeeper& keeper,
                           const std::function<bool()>& stop_requested) {
  now_ = keeper.time_offset();
  has_trained_ = coordinator.version() > 0;
  if (meter_) meter_->start_at(now_);
  join_all(coordinator, keeper);
  for (ClientId client = 0; on_request_ && client < coordinator.population(); ++client)
    perform(coordinator.ready(client, now_), coordinator, keeper);
  while (!finish_ && !(events_.empty() && planned_.empty())) {
    if (stop_requested()) return "signal";
    const Due event = next_event();
    now_ = std::max(now_, event.time);
    perform(handle(event, coordinator, keeper), coordinator, keeper);
  }
  if (!finish_) throw std::logic_error("simulation: nothing left to happen, and the run has not finished");
  if (!finish_->success && has_trained_ && lacks_energy(coordinator)) {
    log_warning(
        "the run ends after round " + std::to_string(coordinator.version()) + ": " +
        std::to_string(meter_->empty_devices()) + " of " + std::to_string(coordinator.population()) +
        " devices have spent their energy.budget_j, and cohort.min_size = " + std::to_string(min_size_));
    return kOutOfEnergy;
  }
  if (!finish_->success) throw RunError(finish_->reason);
  return finish_->reason;
}

void EventLoop::join_all(Coordinator& coordinator, RunKeeper& keeper) {
  bool are_all_here = true;
  for (ClientId client = 0; client < coordinator.population(); ++client) {
    if (meter_ && meter_->is_retired(client)) {
      are_all_here = false;
    } else {
      perform(coordinator.joined(client, now_), coordinator, keeper);
    }
  }
  if (!are_all_here) perform(coordinator.begin(now_), coordinator, keeper);
}

bool EventLoop::lacks_energy(const Coordinator& coordinator) const {
  return meter_ && meter_->empty_devices() > 0 &&
         coordinator.population() - meter_->empty_devices() < min_size_;
}

std::vector<ClientId> EventLoop::meter_round(Commit& commit, const Coordinator& coordinator,
                                             RunKeeper& keeper) {
  if (!meter_) return {};
  EnergyMeter::RoundEnd end = meter_->close_round(now_);
  commit.metrics.energy = end.energy;
  commit.last = commit.last || lacks_energy(coordinator);
  for (const ClientId client : end.emptied) {
    keeper.note({coordinator.children().name_of(client), commit.metrics.round,
                 std::string(kBudgetSpent) + ": " +
                     shortest_float(static_cast<float>(meter_->spent_j(client))) + " J of " +
                     shortest(devices_.energy(client).budget_j)});
    if (lockstep_) meter_->retire(client, true);
  }
  // Otherwise a loss would start work before the round is recorded; a device leaves when it is asked next.
  return lockstep_ ? std::move(end.emptied) : std::vector<ClientId>();
}

void EventLoop::perform(const Actions& first, Coordinator& coordinator, RunKeeper& keeper) {
  const Actions* actions = &first;
  Actions next;
  while (!actions->empty()) {
    Actions after;
    const Overloaded carry_out{
        [&](const SendModel& send) {
          if (!is_for_second_server(send)) return start(send, keeper);
          after = coordinator.handle(keeper.ask_second_server(send), now_);
        },
        [&](const Abandon& abandon) { call_off(abandon); },
        [&](const Refuse& refusal) {
          log_warning(describe(refusal, coordinator.children()));
          keeper.note({coordinator.children().name_of(refusal.client), refusal.round, refusal.reason});
        },
        [&](const Commit& commit) { after = next_after(commit, coordinator, keeper); },
        [&](const Scaled& scaled) { keeper.note(scaled); },
        [&](const Finish& finish) { finish_ = finish; },
        [&](const Wake& wake) { remind(wake.token, wake.at); },
        [](const Report&) {},  // the root has no parent
    };
    for (const Action& action : *actions) std::visit(carry_out, action);
    next = std::move(after);
    actions = &next;
  }
}

Actions EventLoop::next_after(Commit commit, Coordinator& coordinator, RunKeeper& keeper) {
  has_trained_ = has_trained_ || commit.metrics.clients > 0;
  const std::vector<ClientId> leaving = meter_round(commit, coordinator, keeper);
  keeper.set_virtual_clocks({now_});
  const auto accuracy = keeper.commit(commit, coordinator);
  if (keeper.end() != nullptr) return {Finish{true, keeper.end()}};
  if (!commit.last && stops_after_ && stops_after_(keeper.last())) return {Finish{true, "signal"}};
  for (const ClientId client : leaving)
    coordinator.left(client, kBudgetSpent, now_);  // between rounds: no actions
  return coordinator.committed(accuracy, now_);
}

void EventLoop::remind(Round token, Seconds at) {
  deadlines_[order_] = token;
  events_.push({at, order_++, kDeadline});
}

void EventLoop::start(const SendModel& send, RunKeeper& keeper) {
  if (!keeper.spend(send)) {
    finish_ = {true, RunKeeper::kOutOfBudget};
    return;
  }
  if (send.deadline) remind(send.round, *send.deadline);
  const Parcel& model =
      encoder_.encode(send.round, send.clients.front(), send.model, send.more, send.terms, send.bases);
  for (const ClientId client : send.clients) {
    // A resumed run has counted it.
    if (!send.again) keeper.count_down(model.wire_bytes() - send.repeated_bytes);
    give(send, readdress(model, client));
  }
  train_ahead();
}

void EventLoop::give(const SendModel& send, Parcel model) {
  const ClientId client = model.header().client;
  Seconds begin = send.since;
  if (busy_until_) begin = std::max(begin, (*busy_until_)[client]);
  begin += devices_.waiting_seconds(client, begin);
  const Work work = take_slot(std::move(model));
  slots_[work].model_bytes = slots_[work].model.wire_bytes() - send.repeated_bytes;
  slots_[work].steps = send.terms.task == WorkTerms::kTrain ? send.terms.steps : 0;
  slots_[work].trains = send.terms.computes_gradients();
  slots_[work].may_drop_out = send.terms.task != WorkTerms::kSum;  // in its work, as without secure sums
  // Agreeing on a scale costs neither joules nor time: a run from its own config.ini skips a part of that,
  // and a resumed run repeats one.
  const bool scales = send.terms.task == WorkTerms::kMeasure || send.terms.task == WorkTerms::kScale;
  const bool has_scaled = std::exchange(is_scaling_, scales);
  if (meter_ && !scales) {
    if (has_scaled) meter_->start_at(now_);
    meter_->asked(work, client, send.round, send.since);
  }
  if (meter_ && slots_[work].trains && meter_->is_empty(client)) {
    schedule(send.since, EventKind::empty, work);
  } else if (lines_.limited()) {  // taken in turn, so not before its time
    schedule(begin, EventKind::pulled, work);
  } else {
    pull(work, begin);
  }
}

// The model leaves for its client, at `begin`.
void EventLoop::pull(Work work, Seconds begin) {
  Slot& slot = slots_[work];
  const ClientId client = slot.model.header().client;
  const Round round = slot.model.header().round;
  slot.here = deliver(slot, begin);
  if (meter_) meter_->downloads(work, slot.model_bytes, begin, slot.here);
  if (!slot.trains || !clients_.may_report_samples() || devices_.drops_out(client, round))
    return spend_training(work, 0);
  // A late client's next work must know when this one ends.
  schedule(busy_until_ ? now_ : slot.here, EventKind::counted, work);
}

void EventLoop::count_samples(const Due& event) {
  const bool may_report = clients_.may_report_samples();
  if (may_report && !slots_[event.work].begun) begin(event.work);
  const std::int64_t samples = may_report ? clients_.reported_samples(event.work) : 0;
  make_room(slots_[event.work]);
  // The next event takes this one's place, so that ties are broken as if nothing had been counted.
  const std::uint64_t next = std::exchange(order_, event.order);
  spend_training(event.work, samples);
  order_ = next;
  train_ahead();
}

// Schedules the one event that follows the model's arrival. Without reported samples it takes the planned ones.
void EventLoop::spend_training(Work work, std::int64_t reported_samples) {
  Slot& slot = slots_[work];
  const ClientId client = slot.model.header().client;
  const Round round = slot.model.header().round;
  const Seconds here = slot.here;
  const double share = clients_.computed_share();
  const Seconds training =
      reported_samples > 0 ? devices_.seconds_of_samples(reported_samples, client, round, slot.steps)
      : slot.trains ? share * devices_.training_seconds(clients_.examples(client), client, round, slot.steps)
                    : 0;
  if (meter_) {
    const std::int64_t samples =
        reported_samples > 0 ? reported_samples
                             : devices_.planned_samples(clients_.examples(client), client, round, slot.steps);
    meter_->trains(work, share * static_cast<double>(samples), training);
  }
  if (slot.may_drop_out && devices_.drops_out(client, round)) {
    schedule(here + devices_.dropout_point(client, round) * training, EventKind::gave_up, work);
    return;
  }
  slot.ready = here + training;
  if (busy_until_) (*busy_until_)[client] = slot.ready;
  // What is exchanged on request goes out before the training.
  const Seconds leaves = on_request_ ? here : slot.ready;
  slot.known_bytes = update_lengths_.empty() ? clients_.answer_bytes(slot.model) : update_bytes_;
  if (slot.known_bytes == 0) {
    schedule(leaves, EventKind::trained, work);
  } else {
    push(work, slot.known_bytes, leaves);
  }
}

void EventLoop::call_off(const Abandon& abandon) {
  for (Work work = 0; work < slots_.size(); ++work) {
    Slot& slot = slots_[work];
    if (slot.due == Slot::kNothing || slot.model.header().round != abandon.round ||
        !std::ranges::binary_search(abandon.clients, slot.model.header().client))
      continue;
    if (slot.begun) clients_.forget(work);  // what has begun ends for nobody
    make_room(slot);
    release(work);
  }
}

void EventLoop::schedule(Seconds time, EventKind kind, Work work) {
  Slot& slot = slots_[work];
  const FrameHeader& model = slot.model.header();
  const Due event{time, order_++, work, tie_seed_ ? tie_break(*tie_seed_, model.client, model.round) : 0};
  slot.due = event.order;
  slot.kind = kind;
  const bool needs_training =
      kind == EventKind::counted || kind == EventKind::trained ||
      (slot.known_bytes > 0 && (kind == EventKind::pushed || kind == EventKind::arrived));
  (needs_training && !slot.begun ? planned_ : events_).push(event);
}

EventLoop::Due EventLoop::next_event() {
  Events& first =
      planned_.empty() || (!events_.empty() && planned_.top() > events_.top()) ? events_ : planned_;
  const Due event = first.top();
  first.pop();
  return event;
}

EventLoop::Work EventLoop::take_slot(Parcel model) {
  if (free_.empty()) {
    free_.push_back(static_cast<Work>(slots_.size()));
    slots_.emplace_back();
  }
  const Work work = free_.back();
  free_.pop_back();
  slots_[work].model = std::move(model);
  return work;
}

void EventLoop::Slot::clear() {
  due = kNothing;
  for (Parcel* parcel : {&model, &update}) {
    parcel->first.payload = {};
    parcel->more.clear();
  }
  begun = false;
}

void EventLoop::release(Work work) {
  if (meter_) meter_->ended(work, now_);
  slots_[work].clear();
  free_.push_back(work);
}

void EventLoop::begin(Work work) {
  Slot& slot = slots_[work];
  slot.begun = slot.is_ahead = true;
  ++ahead_;
  clients_.begin(work, slot.model);
}

void EventLoop::make_room(Slot& slot) {
  if (std::exchange(slot.is_ahead, false)) --ahead_;
}

void EventLoop::train_ahead() {
  while (!planned_.empty() && ahead_ < clients_.ahead()) {
    const Due next = planned_.top();
    const bool is_called_off = slots_[next.work].due != next.order;
    // The loop has turned out to report nothing, so this work is begun when it is due.
    if (!is_called_off && slots_[next.work].kind == EventKind::counted && !clients_.may_report_samples()) return;
    planned_.pop();
    if (is_called_off) continue;
    begin(next.work);
    events_.push(next);
  }
}

// Waits for the real training behind an event.
Result<Parcel> EventLoop::outcome_of(Work work) {
  if (!slots_[work].begun) begin(work);  // those begun ahead may all be due later
  Result<Parcel> outcome = clients_.outcome(work);
  slots_[work].begun = false;
  make_room(slots_[work]);
  train_ahead();
  return outcome;
}

Actions EventLoop::handle(const Due& event, Coordinator& coordinator, RunKeeper& keeper) {
  if (event.work == kDeadline) return coordinator.deadline(deadlines_.extract(event.order).mapped(), now_);
  Slot& slot = slots_[event.work];
  if (slot.due != event.order) return {};  // called off
  ++handled_;
  const ClientId client = slot.model.header().client;
  const Round round = slot.model.header().round;
  switch (slot.kind) {
    case EventKind::pulled: {
      // Of a resumed run, events may lie in the past.
      Seconds begin = busy_until_ ? std::max(event.time, (*busy_until_)[client]) : event.time;
      begin += devices_.waiting_seconds(client, begin);
      if (begin > event.time) {
        schedule(begin, EventKind::pulled, event.work);
      } else {
        pull(event.work, begin);
        train_ahead();
      }
      return {};
    }
    case EventKind::counted:
      count_samples(event);
      return {};
    case EventKind::gave_up: {
      release(event.work);
      Actions actions = coordinator.dropped(client, round, now_);
      if (on_request_) std::ranges::move(coordinator.ready(client, now_), std::back_inserter(actions));
      return actions;
    }
    case EventKind::empty:
      release(event.work);
      meter_->retire(client, false);
      return coordinator.left(client, kBudgetSpent, now_);
    case EventKind::trained: {
      slot.due = Slot::kNothing;
      Result<Parcel> update = outcome_of(event.work);
      if (!update && is_skip(update.fault())) return skip(event.work, coordinator);
      if (!update) return lose(event.work, client, update.fault().reason, coordinator, keeper);
      slots_[event.work].update = std::move(update).value();
      if (meter_) meter_->exchanges(event.work, clients_.take_round_trips(event.work));
      // Not now_: in a resumed run the update may have left before the checkpoint.
      push(event.work, timed_bytes(slots_[event.work].update),
           event.time + clients_.exchange_seconds(event.work));
      return {};
    }
    case EventKind::pushed: {
      const Seconds last_byte = std::max(slot.last_byte, take_in(slot, client, event.time));
      schedule(last_byte, EventKind::arrived, event.work);
      return {};
    }
    case EventKind::ready:
      clients_.wait(event.work);
      release(event.work);
      keeper.count_control(kFrameHeaderBytes);
      return coordinator.ready(client, now_);
    default:
      return arrive(event, coordinator, keeper);
  }
}

Actions EventLoop::lose(Work work, ClientId client, const std::string& reason, Coordinator& coordinator,
                        RunKeeper& keeper) {
  const std::string name = coordinator.children().name_of(client);
  log_warning(name + " is out of the run: " + reason);
  keeper.note({name, slots_[work].model.header().round, reason});
  release(work);
  return coordinator.left(client, reason, now_);
}

Actions EventLoop::skip(Work work, Coordinator& coordinator) {
  const FrameHeader model = slots_[work].model.header();
  clients_.arrived(work);  // its state may have changed
  release(work);
  return coordinator.dropped(model.client, model.round, now_);
}

Actions EventLoop::arrive(const Due& event, Coordinator& coordinator, RunKeeper& keeper) {
  const Work work = event.work;
  slots_[work].due = Slot::kNothing;
  const FrameHeader model = slots_[work].model.header();
  const bool length_known = slots_[work].known_bytes > 0;
  Result<Parcel> outcome = length_known ? outcome_of(work) : Result<Parcel>(std::move(slots_[work].update));
  if (!outcome && is_skip(outcome.fault())) return skip(work, coordinator);
  if (!outcome) return lose(work, model.client, outcome.fault().reason, coordinator, keeper);
  clients_.arrived(work);
  // A partial update has had the time of a whole one.
  const bool is_partial = outcome.value().header().notes.get<PartialNote>().has_value();
  if (!update_lengths_.empty() && !is_partial && timed_bytes(outcome.value()) != update_bytes_)
    throw std::logic_error("simulation: an update is not as long as its compressor says");
  keeper.count_up(outcome.value().wire_bytes());
  auto received = pass_through(std::move(outcome).value());
  if (!received) return lose(work, model.client, received.fault().reason, coordinator, keeper);
  auto decoded = decode_update(std::move(received).value());
  if (!decoded) return lose(work, model.client, decoded.fault().reason, coordinator, keeper);
  CompressedUpdate update = std::move(decoded).value();
  if (auto report = update.info.notes.get<TauReport>()) {
    // What a step takes is a matter of the virtual clock.
    const std::int64_t steps = std::max<std::int64_t>(1, model.notes.get_or_default<WorkTerms>().steps);
    report->step_s =
        devices_.training_seconds(clients_.examples(model.client), model.client, model.round, steps) /
        static_cast<double>(steps);
    update.info.notes.set(*report);
  }
  if (on_request_) {
    // The client trains on, and then says that it is ready.
    clients_.go_on(work, model);
    const Seconds ready = std::max(now_, slots_[work].ready);
    if (meter_) meter_->ended(work, ready);
    schedule(ready + devices_.upload_seconds(kFrameHeaderBytes, model.client, model.round), EventKind::ready,
             work);
  } else {
    release(work);
  }
  Actions actions = coordinator.arrived(update, now_);
  keeper.show(coordinator.progress());
  return actions;
}

}  // namespace gossamer
