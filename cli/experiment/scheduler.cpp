#include "cli/experiment/scheduler.h"

#include <algorithm>
#include <chrono>
#include <iostream>
#include <list>
#include <memory>
#include <set>
#include <thread>

#include "cli/experiment/child.h"
#include "cli/experiment/results.h"
#include "cli/experiment/scripts.h"
#include "core/error.h"
#include "core/system/folder_lock.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kPause{20};
constexpr std::chrono::milliseconds kOtherRunsPoll{500};  // between polls of other processes' runs
constexpr std::chrono::seconds kTimeToStop{2};
constexpr std::int64_t kCheckpoints = 10;  // per run

struct RunningJob {
  RunningJob(Job started, std::shared_ptr<const Descriptor> held, std::vector<std::string> command,
             std::filesystem::path log)
      : job(std::move(started)), lock(std::move(held)), child(std::move(command), std::move(log)) {}

  Job job;
  std::shared_ptr<const Descriptor> lock;
  ChildProcess child;  // declared after `lock`, so that it ends before the lock is released
  Clock::time_point start = Clock::now();
};

class Scheduler {
 public:
  Scheduler(const Plan& plan, RunStore& store, const WorkerSettings& workers)
      : plan_(plan), store_(store), workers_(workers) {}

  bool run(const std::function<bool()>& stop_requested) {
    for (Clock::time_point next_poll;; std::this_thread::sleep_for(kPause)) {
      // Check for a stop before judging a run that has ended, since Ctrl-C ends the runs too.
      const auto ended =
          std::ranges::find_if(running_, [](RunningJob& one) { return one.child.exit_code().has_value(); });
      if (stop_requested()) return stop_all_runs();
      if (ended != running_.end()) {
        throw_if_run_failed(*ended);
        running_.erase(ended);
      } else if (Clock::now() < next_poll) {
        continue;
      }
      next_poll = Clock::now() + kOtherRunsPoll;
      const Backlog backlog = backlog_of(plan_, store_);
      show_progress(backlog);
      if (backlog.missing.empty() && running_.empty()) break;
      for (const Job& job : backlog.missing) {
        if (job.is_ready && std::ssize(running_) < workers_.jobs) try_to_start(job, backlog.missing.size());
      }
    }
    clear_progress_line();
    return true;
  }

 private:
  void try_to_start(const Job& job, std::size_t missing) {
    const std::filesystem::path& folder = store_.folder_of(job.keys);
    if (std::ranges::any_of(running_,
                            [&](const RunningJob& one) { return store_.folder_of(one.job.keys) == folder; }))
      return;
    // Claim the run against other processes by locking its log folder. The run itself locks the run folder.
    const std::filesystem::path claim = store_.log_folder_of(job.keys);
    make_folder(claim);
    auto lock = lock_folder(claim, std::chrono::milliseconds(0));
    if (!lock || store_.outcome_of(job.keys)) return;
    Keys placement{{"run.out", std::filesystem::absolute(folder).string()},
                   {store_.must_start_over(job.keys) ? "run.overwrite" : "run.resume", "true"}};
    const auto at_once = static_cast<int>(std::min(missing, static_cast<std::size_t>(workers_.jobs)));
    placement["run.threads"] = std::to_string(std::max(1, workers_.cores / at_once));
    if (const auto rounds = job.keys.find("run.rounds"); rounds != job.keys.end())
      placement["server.checkpoint_every"] =
          std::to_string(std::max<std::int64_t>(1, std::stoll(rounds->second) / kCheckpoints));
    std::erase_if(placement, [&](const auto& entry) { return job.keys.contains(entry.first); });
    Keys all = job.keys;
    all.insert(placement.begin(), placement.end());
    running_.emplace_back(job, std::move(lock),
                          job.keys.contains(kScriptKey)
                              ? prepare_script(job.keys, placement, *job.sweep, store_)
                              : command_of("simulate", all),
                          claim / kOutputFile);
  }

  void throw_if_run_failed(RunningJob& ended) {
    if (store_.outcome_of(ended.job.keys)) return;
    clear_progress_line();
    const int code = ended.child.exit_code().value_or(0);
    const bool is_script = ended.job.keys.contains(kScriptKey);
    std::string reason = ended.child.last_output_line();
    if (code == 0 || code > 128) reason = "a signal has ended this run; the same command resumes it";
    if (code == 127) reason = "cannot start " + (is_script ? "python3" : program_path().string());
    if (code == 0 && is_script && !store_.has_current_sources(ended.job.keys))
      reason = "the script has not called gossamer.simulate(), or has changed meanwhile";
    // A script's traceback is in its log.
    const std::filesystem::path place =
        is_script ? store_.log_folder_of(ended.job.keys) / kOutputFile : store_.folder_of(ended.job.keys);
    const std::string message = ended.job.name + " in " + place.string() + ": " + reason;
    if (code == 2) throw ConfigError(message);
    if (code == 4) throw FileError(message);
    throw RunError(message);
  }

  // Stops all runs, and returns false. It first gives them time to end: Ctrl-C has already signalled them,
  // and a second signal would end them without a checkpoint.
  bool stop_all_runs() {
    clear_progress_line();
    for (const auto end = Clock::now() + kTimeToStop; !running_.empty() && Clock::now() < end;) {
      std::this_thread::sleep_for(kPause);
      running_.remove_if([](RunningJob& one) { return one.child.exit_code().has_value(); });
    }
    for (RunningJob& one : running_) one.child.stop();
    return false;
  }

  // Estimates the time left. A missing run counts like the finished ones of its sweep, or else of all sweeps.
  std::optional<double> seconds_left(const Backlog& backlog) {
    struct Total {
      double seconds = 0;
      double runs = 0;
    };
    std::map<const Sweep*, Total> totals;  // null: all sweeps
    for (const Job& job : backlog.finished) {
      const RunOutcome outcome = store_.outcome_of(job.keys).value_or(RunOutcome{});
      if (outcome.diverged) continue;
      for (Total* total : {&totals[job.sweep], &totals[nullptr]})
        *total = {total->seconds + outcome.wall_s, total->runs + 1};
    }
    if (totals.empty()) return std::nullopt;
    double sum = 0;
    double longest = 0;
    for (const Job& job : backlog.missing) {
      const Total& total = totals.at(totals.contains(job.sweep) ? job.sweep : nullptr);
      double seconds = total.seconds / total.runs;
      for (const RunningJob& one : running_) {
        if (one.job.keys == job.keys)
          seconds -= std::chrono::duration<double>(Clock::now() - one.start).count();
      }
      sum += std::max(0.0, seconds);
      longest = std::max(longest, seconds);
    }
    return std::max(longest, sum / (workers_.jobs * workers_.ranks));
  }

  void show_progress(const Backlog& backlog) {
    const bool is_live = workers_.style == ProgressStyle::live;
    const bool has_changed = std::exchange(shown_, backlog.finished.size()) != backlog.finished.size();
    if (workers_.style == ProgressStyle::quiet || backlog.missing.empty() || (!is_live && !has_changed))
      return;
    clear_progress_line();
    std::cout << backlog.finished.size() << " of " << backlog.finished.size() + backlog.missing.size()
              << " runs done";
    if (const auto left = seconds_left(backlog))
      std::cout << ", about " << readable_seconds(*left) << " left";
    std::cout << (is_live ? "" : "\n") << std::flush;
  }

  void clear_progress_line() const {
    if (workers_.style == ProgressStyle::live) std::cout << "\r\x1b[K" << std::flush;
  }

  const Plan& plan_;
  RunStore& store_;
  const WorkerSettings& workers_;
  std::list<RunningJob> running_;
  std::optional<std::size_t> shown_;
};

}  // namespace

Backlog backlog_of(const Plan& plan, RunStore& store) {
  Backlog backlog;
  std::set<std::filesystem::path> seen;
  std::set<std::filesystem::path> waiting;
  for (const Sweep& sweep : plan.sweeps) {
    for (const Cell& cell : sweep.cells) {
      const auto add = [&](const Keys& keys, const std::string& detail, bool is_ready) {
        if (!(is_ready ? seen : waiting).insert(store.folder_of(keys)).second) return;
        (is_ready && store.outcome_of(keys) ? backlog.finished : backlog.missing)
            .push_back({keys, cell_name(sweep, cell) + detail, &sweep, is_ready});
      };
      // Get the winner before listing the trials, since other processes may finish trials meanwhile.
      const auto winner = winning_trial(cell, store);
      if (cell.search) {
        for (const Keys& trial : cell.search->trials) {
          std::vector<std::string> values;
          for (const std::string& key : cell.search->keys) values.push_back(key + " = " + trial.at(key));
          add(trial, ", trial of " + joined(values), true);
        }
      }
      for (const Keys& run : runs_per_seed(cell, winner.value_or(0)))
        add(run, ", seed " + run.at("run.seed"), winner.has_value());
    }
  }
  return backlog;
}

bool execute_missing_runs(const Plan& plan, RunStore& store, const WorkerSettings& workers,
                          const std::function<bool()>& stop_requested) {
  return Scheduler(plan, store, workers).run(stop_requested);
}

}  // namespace gossamer::experiment
