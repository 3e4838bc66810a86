#pragma once

// Makes the runs that a plan lacks, each in a process of its own. Processes that share a folder of runs, such
// as the ranks of mpirun, divide the work by locks in it.
#include <functional>
#include <string>
#include <vector>

#include "cli/experiment/store.h"
#include "core/progress.h"

namespace gossamer::experiment {

struct Job {
  Keys keys;
  std::string name;  // for people
  const Sweep* sweep = nullptr;
  bool is_ready = true;  // false: a search has yet to choose one of its keys
};

struct Backlog {
  std::vector<Job> missing{};  // in the order of the file, each run once
  std::vector<Job> finished{};
};

Backlog backlog_of(const Plan& plan, Store& store);

struct Workers {
  int jobs = 1;   // runs at a time in this process
  int cores = 1;  // that they share
  int ranks = 1;  // processes like this one
  ProgressStyle style = ProgressStyle::quiet;
};

// Returns false if `stop_requested` has ended it. If a run fails, other than by diverging, it stops the
// others and throws that run's error.
bool run_missing(const Plan& plan, Store& store, const Workers& workers,
                 const std::function<bool()>& stop_requested);

}  // namespace gossamer::experiment
