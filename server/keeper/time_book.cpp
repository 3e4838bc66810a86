#include "server/keeper/time_book.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace gossamer {
namespace {

constexpr double kNoticedLag = 0.05;

TimeSpent with_waiting_time(TimeSpent work, double seconds, double evaluating) {
  const double rest = std::max(0.0, seconds - work.total());
  work.evaluate_s += std::min(rest, evaluating);
  work.exchange_s = std::max(0.0, rest - evaluating);
  return work;
}

}  // namespace

void TimeBook::join(ClientId client, std::int64_t process, std::string name) {
  leave(client);
  homes_[client] = process;
  processes_[process].times.name = std::move(name);
  if (processes_[process].clients++ == 0) ++present_;
}

void TimeBook::leave(ClientId client) {
  if (const auto home = homes_.extract(client); home && --processes_[home.mapped()].clients == 0) --present_;
}

void TimeBook::add(ClientId client, const TimeNote& note, std::int64_t samples) {
  const auto home = homes_.find(client);
  if (home == homes_.end()) return;
  const TimeSpent work{note.train_s, note.compress_s, 0, note.evaluate_s};
  if (!unbooked_) unbooked_.emplace();
  unbooked_->add(work, 1 / static_cast<double>(std::min(present_, pace_.at_work)));
  ProcessTimes& times = processes_[home->second].times;
  times.seconds.add(work);
  if (samples == 0) return;
  times.samples += std::min(samples, std::numeric_limits<std::int64_t>::max() - times.samples);
  stragglers_.add_update(home->second, note.train_s + note.compress_s);
}

void TimeBook::take_notes(ClientId client, const Notes& notes, std::int64_t samples) {
  const auto spent = notes.get<TimeNote>();
  const auto home = homes_.find(client);
  if (!spent || home == homes_.end()) return;
  add(client, *spent, samples);
  Process& process = processes_[home->second];
  if (const auto note = notes.get<EmulationNote>()) {
    const EmulationNote before = emulation_.value_or(EmulationNote{});
    const EmulationNote sum{before.device_s + note->device_s, before.late_s + note->late_s};
    if (sum.is_sane()) emulation_ = sum;
    process.plain_updates = 0;
  } else if (samples > 0 && ++process.plain_updates > 1 && !unemulated_) {
    // The process does not emulate devices. One update without the note proves nothing: it may be a resent
    // one.
    unemulated_ = process.times.name;
  }
}

void TimeBook::note_late(ClientId client) {
  if (const auto home = homes_.find(client); home != homes_.end()) stragglers_.note_late(home->second);
}

std::optional<TimeSpent> TimeBook::close_round(double seconds, double evaluating) {
  seconds_ += seconds;
  evaluating_ += evaluating;
  for (const auto& [process, is_slow] : stragglers_.close_round(seconds, pace_.lockstep)) {
    ++processes_[process].times.rounds;
    if (is_slow) ++processes_[process].times.slow_rounds;
  }
  if (!unbooked_) return std::nullopt;
  // Rounds may overlap, so the work that does not fit into this one is left for the next.
  const TimeSpent all = *std::exchange(unbooked_, TimeSpent{});
  const double fitting = all.total() > seconds ? seconds / all.total() : 1;
  TimeSpent work;
  work.add(all, fitting);
  unbooked_->add(all, 1 - fitting);
  return with_waiting_time(work, seconds, evaluating);
}

std::optional<TimeNote> TimeBook::take_mean_work() {
  const std::optional<TimeSpent> work = std::exchange(unbooked_, std::nullopt);
  if (!work) return std::nullopt;
  const TimeNote note{work->train_s, work->compress_s, work->evaluate_s};
  return note.is_sane() ? std::optional(note) : std::nullopt;
}

std::vector<ProcessTimes> TimeBook::processes() const {
  std::vector<ProcessTimes> all;
  if (!unbooked_) return all;
  for (const auto& entry : processes_) {
    TimeSpent& seconds = all.emplace_back(entry.second.times).seconds;
    if (seconds.total() > 0) seconds = with_waiting_time(seconds, seconds_, evaluating_);
  }
  return all;
}

std::string TimeBook::lag_of_emulation() const {
  if (!emulation_) return {};
  const auto percent = [](double part, double whole) {
    return std::to_string(std::lround(std::min(1e9, 100 * part / whole))) + '%';
  };
  if (emulation_->late_s > kNoticedLag * emulation_->device_s)
    return "the clients' machine has not kept up: their answers took " +
           percent(emulation_->late_s, emulation_->device_s) +
           " longer than their devices would; use slower devices, a smaller model or more cores";
  if (evaluating_ > kNoticedLag * seconds_)
    return "evaluations, which take no virtual time, took " + percent(evaluating_, seconds_) +
           " of the run; raise run.eval_every";
  return {};
}

}  // namespace gossamer
