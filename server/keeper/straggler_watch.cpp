#include "server/keeper/straggler_watch.h"

#include <algorithm>
#include <utility>

namespace gossamer {
namespace {

// A turn is slow if it exceeds the others' mean by this factor, and by this share of the round.
constexpr double kSlowFactor = 1.3, kNoticedShare = 0.1;
constexpr double kSteadyShare = 0.75;
constexpr std::int64_t kSteadyRounds = 4;

double share_of_slow_rounds(std::int64_t slow_rounds, std::int64_t rounds) {
  return static_cast<double>(slow_rounds) / static_cast<double>(std::max<std::int64_t>(rounds, 1));
}

}  // namespace

std::map<std::int64_t, bool> StragglerWatch::close_round(double round_s, bool lockstep) {
  for (auto& [process, turn] : turns_) {
    if (turn.seconds == 0) continue;
    if (!lockstep) turn.seconds /= static_cast<double>(turn.updates);
    last_turns_s_ += turn.seconds - std::exchange(last_turn_s_[process], turn.seconds);
  }
  const auto other_processes = static_cast<double>(last_turn_s_.size()) - 1;
  std::map<std::int64_t, bool> verdicts;
  for (const auto& [process, turn] : std::exchange(turns_, {})) {
    const double others =
        other_processes > 0 ? (last_turns_s_ - turn.seconds) / other_processes : turn.seconds;
    const double cost_s = (turn.seconds - others) * static_cast<double>(lockstep ? 1 : turn.updates);
    verdicts[process] =
        turn.is_late || (turn.seconds > kSlowFactor * others && cost_s > kNoticedShare * round_s);
  }
  return verdicts;
}

std::string steady_straggler(const std::vector<ProcessTimes>& all, double run_s) {
  std::int64_t rounds = 0, slow_rounds = 0;
  for (const ProcessTimes& one : all) {
    rounds += one.rounds;
    slow_rounds += one.slow_rounds;
  }
  // Returns the work per round, or -1 unless the process is steadily slow.
  const auto slowness = [&](const ProcessTimes& one) {
    const double least =
        std::max(kSteadyShare, 2 * share_of_slow_rounds(slow_rounds - one.slow_rounds, rounds - one.rounds));
    const double work = one.seconds.train_s + one.seconds.compress_s;
    // Require enough rounds, or else half the run's time: without lockstep, a very slow process has few
    // rounds.
    const bool is_long = one.rounds >= kSteadyRounds ||
                         (work > run_s / 2 && rounds - one.rounds >= kSteadyRounds * (std::ssize(all) - 1));
    return is_long && share_of_slow_rounds(one.slow_rounds, one.rounds) >= least
               ? work / static_cast<double>(one.rounds)
               : -1.0;
  };
  const auto slowest = std::ranges::max_element(all, {}, slowness);
  return all.size() > 1 && slowness(*slowest) >= 0 ? slowest->name : "";
}

}  // namespace gossamer
