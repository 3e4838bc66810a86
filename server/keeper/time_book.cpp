#include "server/keeper/time_book.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace gossamer {
namespace {

// A slow turn takes so much longer than the others' mean, which costs this share of the round.
constexpr double kSlowFactor = 1.3, kNoticedShare = 0.1;
constexpr double kSteadyShare = 0.75;
constexpr double kNoticedLag = 0.05;
constexpr std::int64_t kSteadyRounds = 4;

TimeSpent with_waiting(TimeSpent work, double seconds, double evaluating) {
  const double rest = std::max(0.0, seconds - work.total());
  work.evaluate_s += std::min(rest, evaluating);
  work.exchange_s = std::max(0.0, rest - evaluating);
  return work;
}

double slow_share(std::int64_t slow_rounds, std::int64_t rounds) {
  return static_cast<double>(slow_rounds) / static_cast<double>(std::max<std::int64_t>(rounds, 1));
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
  Turn& turn = turns_[home->second];
  turn.seconds += note.train_s + note.compress_s;
  ++turn.updates;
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
  } else if (samples > 0 && ++process.plain_updates > 1 && unemulated_.empty()) {
    unemulated_ = process.times.name;  // a single one may have been repeated after a lost connection
  }
}

void TimeBook::note_late(ClientId client) {
  if (const auto home = homes_.find(client); home != homes_.end()) turns_[home->second].is_late = true;
}

std::optional<TimeSpent> TimeBook::close_round(double seconds, double evaluating) {
  seconds_ += seconds;
  evaluating_ += evaluating;
  judge_turns(seconds);
  if (!unbooked_) return std::nullopt;
  // Rounds may overlap, so the work that does not fit into this one is left for the next.
  const TimeSpent all = *std::exchange(unbooked_, TimeSpent{});
  const double fitting = all.total() > seconds ? seconds / all.total() : 1;
  TimeSpent work;
  work.add(all, fitting);
  unbooked_->add(all, 1 - fitting);
  return with_waiting(work, seconds, evaluating);
}

void TimeBook::judge_turns(double round_s) {
  for (auto& [number, turn] : turns_) {
    if (turn.seconds == 0) continue;
    if (!pace_.lockstep) turn.seconds /= static_cast<double>(turn.updates);
    const double before = std::exchange(processes_[number].last_turn_s, turn.seconds);
    last_turns_s_ += turn.seconds - before;
    if (before == 0) ++timed_;
  }
  for (const auto& [number, turn] : std::exchange(turns_, {})) {
    const double others =
        timed_ > 1 ? (last_turns_s_ - turn.seconds) / static_cast<double>(timed_ - 1) : turn.seconds;
    const double cost_s = (turn.seconds - others) * static_cast<double>(pace_.lockstep ? 1 : turn.updates);
    const bool is_slow = turn.seconds > kSlowFactor * others && cost_s > kNoticedShare * round_s;
    ProcessTimes& times = processes_[number].times;
    ++times.rounds;
    if (is_slow || turn.is_late) ++times.slow_rounds;
  }
}

std::optional<TimeNote> TimeBook::pass_on() {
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
    if (seconds.total() > 0) seconds = with_waiting(seconds, seconds_, evaluating_);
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

std::string TimeBook::straggler() const {
  const std::vector<ProcessTimes> all = processes();
  std::int64_t rounds = 0, slow_rounds = 0;
  for (const ProcessTimes& one : all) {
    rounds += one.rounds;
    slow_rounds += one.slow_rounds;
  }
  // Work per round, or -1 unless it is steadily slow.
  const auto slowness = [&](const ProcessTimes& one) {
    const double least =
        std::max(kSteadyShare, 2 * slow_share(slow_rounds - one.slow_rounds, rounds - one.rounds));
    const double work = one.seconds.train_s + one.seconds.compress_s;
    // Without lockstep, a very slow process has few rounds.
    const bool is_long =
        one.rounds >= kSteadyRounds ||
        (work > seconds_ / 2 && rounds - one.rounds >= kSteadyRounds * (std::ssize(all) - 1));
    return is_long && slow_share(one.slow_rounds, one.rounds) >= least
               ? work / static_cast<double>(one.rounds)
               : -1.0;
  };
  const auto slowest = std::ranges::max_element(all, {}, slowness);
  return all.size() > 1 && slowness(*slowest) >= 0 ? slowest->name : "";
}

}  // namespace gossamer
