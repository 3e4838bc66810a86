#pragma once

// Runs the missing runs of a plan, each in a process of its own. Processes that share a folder of runs, such
// as the ranks of mpirun, divide the work by locks in that folder.
#include <functional>
#include <string>
#include <vector>

#include "cli/experiment/store.h"
#include "core/progress.h"

namespace gossamer::experiment {

struct Job {
  Keys keys;
  std::string name;  // shown in messages
  const Sweep* sweep = nullptr;
  bool is_ready = true;  // false while a search has yet to choose one of the settings
};

struct Backlog {
  std::vector<Job> missing{};  // in the order of the file, each run once
  std::vector<Job> finished{};
};

Backlog backlog_of(const Plan& plan, RunStore& store);

struct WorkerSettings {
  int jobs = 1;   // runs at a time in this process
  int cores = 1;  // cores that these runs share
  int ranks = 1;  // processes that share the plan, including this one
  ProgressStyle style = ProgressStyle::quiet;
};

// Runs the missing runs, and returns false if `stop_requested` has ended that. If a run fails, other than by
// diverging, stops the others and throws that run's error.
bool execute_missing_runs(const Plan& plan, RunStore& store, const WorkerSettings& workers,
                          const std::function<bool()>& stop_requested);

}  // namespace gossamer::experiment
