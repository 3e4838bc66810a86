#include "comms/device_waits.h"

#include <algorithm>

#include "core/metrics/emulation_note.h"
#include "core/metrics/time_spent.h"
#include "core/notes/tau_report.h"

namespace gossamer {
namespace {

constexpr Seconds kLongestWait = 1e9;  // fits a clock's count, and a TimeNote

Seconds seconds_between(DeviceWaits::Time from, DeviceWaits::Time to) {
  return std::chrono::duration<double>(to - from).count();
}

DeviceWaits::Time::duration duration_of(Seconds seconds) {
  return std::chrono::round<DeviceWaits::Time::duration>(
      std::chrono::duration<double>(std::min(seconds, kLongestWait)));
}

void report_device_times(const DeviceTimes::Turn& turn, Notes& notes) {
  if (auto spent = notes.get<TimeNote>()) {
    spent->train_s = std::max(spent->train_s, std::min(turn.training, kLongestWait));
    notes.set(*spent);
  }
  if (auto report = notes.get<TauReport>()) {
    report->step_s = turn.step;
    notes.set(*report);
  }
}

}  // namespace

void DeviceWaits::set_run_time(Seconds seconds, Time at) { origin_ = at - duration_of(seconds); }

bool DeviceWaits::begin(const Parcel& request, Time arrived) {
  if (!origin_) origin_ = arrived;
  const FrameHeader& header = request.header();
  request_ = {header.client,
              header.round,
              header.notes.get_or_default<WorkTerms>(),
              request.wire_bytes(),
              seconds_between(*origin_, arrived),
              times_.examples(header.client)};
  // Drop any answer to an earlier copy of this request: a server that asks again expects one answer.
  std::erase_if(held_, [&](const auto& entry) {
    const DeviceTimes::Request& earlier = entry.second.request;
    return earlier.client == request_.client && earlier.round == request_.round &&
           earlier.terms == request_.terms;
  });
  if (times_.finishes_late_work) request_.sent = std::max(request_.sent, trained_[request_.client]);
  turn_ = times_.turn(request_);
  if (!turn_.gives_up) return true;
  queue_message(Message::Kind::gives_up, *turn_.gives_up);
  if (times_.answers_first) queue_message(Message::Kind::asks_for_model, *turn_.gives_up);
  return false;
}

void DeviceWaits::hold(Parcel answer) {
  const FrameHeader& header = answer.header();
  const ClientId client = request_.client;
  if (request_.examples == 0 && header.samples > 0) {
    request_.examples = header.samples;
    turn_ = times_.turn(request_);
  }
  const Seconds trained = trained_[client] = turn_.has_model + turn_.training;
  const std::size_t bytes = answer.wire_bytes() - (header.notes.get<TimeNote>() ? kNoteBytes<TimeNote> : 0);
  const Seconds arrives =
      (times_.answers_first ? turn_.has_model : trained) + times_.upload(bytes, client, request_.round);
  requests_[client] = std::max(arrives, trained) + times_.upload(kFrameHeaderBytes, client, request_.round);
  queue_message(Message::Kind::answer, arrives, std::move(answer));
}

void DeviceWaits::hold_skip() { queue_message(Message::Kind::gives_up, turn_.has_model + turn_.training); }

void DeviceWaits::hold_request(ClientId client) {
  const Time due = origin_ ? to_time_point(requests_[client]) : Time{};
  held_.emplace(due, HeldMessage{{Message::Kind::asks_for_model, client}, {}, {}});
}

bool DeviceWaits::call_off(ClientId client, Round round) {
  bool has_update = false;
  std::erase_if(held_, [&](const auto& entry) {
    const auto& [message, request, turn] = entry.second;
    if (message.client != client || message.round != round) return false;
    has_update =
        has_update || (message.kind == Message::Kind::answer && request.terms.task == WorkTerms::kTrain);
    return true;
  });
  return has_update;
}

bool DeviceWaits::holds(ClientId client, Round round) const {
  return std::ranges::any_of(held_, [&](const auto& entry) {
    return entry.second.message.client == client && entry.second.message.round == round;
  });
}

DeviceWaits::Time DeviceWaits::next_due(Time latest) const {
  return held_.empty() ? latest : std::min(latest, held_.begin()->first);
}

std::optional<DeviceWaits::Message> DeviceWaits::take_due_message(Time now) {
  if (held_.empty() || held_.begin()->first > now) return std::nullopt;
  auto next = held_.extract(held_.begin());
  HeldMessage& held = next.mapped();
  if (held.message.kind == Message::Kind::answer) {
    Notes& notes = held.message.answer.first.header.notes;
    report_device_times(held.turn, notes);
    notes.set(EmulationNote{std::max(0.0, seconds_between(to_time_point(held.request.sent), next.key())),
                            seconds_between(next.key(), now)});
  }
  return std::move(held.message);
}

void DeviceWaits::queue_message(Message::Kind kind, Seconds due, Parcel answer) {
  held_.emplace(to_time_point(due),
                HeldMessage{{kind, request_.client, request_.round, std::move(answer)}, request_, turn_});
}

DeviceWaits::Time DeviceWaits::to_time_point(Seconds seconds) const {
  return *origin_ + duration_of(seconds);
}

}  // namespace gossamer
