// gossamer experiment list | run NAME|FILE | report [NAME|FILE]... (docs/experiments.md).
#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <set>
#include <thread>

#include "cli/commands.h"
#include "cli/experiment/catalogue.h"
#include "cli/experiment/checks.h"
#include "cli/experiment/common_settings.h"
#include "cli/experiment/directions.h"
#include "cli/experiment/output.h"
#include "cli/experiment/scheduler.h"
#include "cli/experiment/scripts.h"
#include "cli/experiment/tables.h"
#include "cli/experiment/words.h"
#include "cli/stop_signal.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/system/processors.h"
#include "core/text/printable.h"
#include "core/text/text.h"
#include "engine/settings/configuration.h"

namespace gossamer::experiment {
namespace {

constexpr int kClaimFails = 3;
constexpr int kInterrupted = 130;
constexpr int kMostJobs = 4096;
constexpr std::chrono::seconds kFirstRankReports{10};

std::string flag_value(const CommandLine& line, const std::string& name) {
  const auto found = line.extra.find(name);
  if (found == line.extra.end()) return {};
  if (found->second.empty() && name != "set") throw ConfigError("--" + name + ": a value is missing");
  return found->second;
}

void refuse_flags(const CommandLine& line, std::initializer_list<const char*> flags,
                  const std::string& usage) {
  for (const char* flag : flags) {
    if (line.extra.contains(flag))
      throw ConfigError("--" + std::string(flag) + ": not for gossamer experiment " + usage);
  }
}

PlanOverrides request_from_flags(const CommandLine& line) {
  return {line.extra.contains("quick"), flag_value(line, "seeds"), flag_value(line, "only"),
          flag_value(line, "set")};
}

RunStore store_from_flags(const CommandLine& line) {
  const std::string runs = flag_value(line, "runs");
  return {runs.empty() ? "runs/experiments" : runs, Options(full_schema())};
}

// Returns the invocation's plan. Checks the whole file, also the parts that the flags leave out.
Plan checked_plan(const Invocation& invocation, RunStore& store, int verbosity) {
  const Options defaults = store.options_of({});
  const Experiment experiment = read_experiment(invocation.file, defaults.schema());
  check_plan(make_plan(experiment, {}, defaults));
  Plan plan = make_plan(experiment, invocation.request, defaults);
  check_plan(plan);
  project_data_by_pca(plan, store);
  set_up_logging(-2);
  choose_common_settings(plan, store);
  set_up_logging(verbosity);
  return plan;
}

// Checks the configurations without warnings, which each run's own log will have.
void check_without_warnings(const CommandLine& line, const Plan& plan, RunStore& store, StopSignal& stop) {
  set_up_logging(-2);
  check_configurations(plan, store, [&] { return stop.requested(); });
  set_up_logging(line.verbosity);
}

// Returns a number from Open MPI's or MPICH's environment. Ranks cooperate through files, not through MPI.
int mpi_env_number(const char* open_mpi, const char* mpich, int otherwise) {
  for (const char* name : {open_mpi, mpich}) {
    if (const char* value = std::getenv(name))
      return static_cast<int>(parse_number_or_percent(value).value_or(otherwise));
  }
  return otherwise;
}

WorkerSettings workers_from_flags(const CommandLine& line, bool reports) {
  WorkerSettings workers;
  const int ranks = mpi_env_number("OMPI_COMM_WORLD_SIZE", "PMI_SIZE", 1);
  workers.ranks = std::max(1, ranks);
  workers.jobs = workers.cores = ranks > 1 ? 1 : usable_threads();
  if (const std::string jobs = flag_value(line, "jobs"); !jobs.empty()) {
    const double count = parse_number_or_percent(jobs).value_or(0);
    if (count < 1 || count > kMostJobs || count != std::floor(count))
      throw ConfigError("--jobs " + jobs + ": expected an integer from 1 to " + std::to_string(kMostJobs));
    workers.jobs = static_cast<int>(count);
  }
  if (reports) workers.style = progress_style(line.verbosity);
  return workers;
}

int list_experiments(const CommandLine& line) {
  refuse_flags(line, {"seeds", "quick", "only", "set", "runs", "jobs", "script", "plan", "out"}, "list");
  if (line.positional.size() > 1)
    throw ConfigError("gossamer experiment list: unexpected word " + line.positional[1]);
  const Options defaults(full_schema());
  const auto files = bundled_experiment_files();
  if (files.empty()) throw FileError("share/gossamer/experiments is missing beside the executable");
  ReportTable table{"", {"name", "data", "claims", "subject"}, {}};
  for (const std::filesystem::path& file : files) {
    const Plan plan = make_plan(read_experiment(file, defaults.schema()), {}, defaults);
    std::set<std::string> datasets;
    for (const Sweep& sweep : plan.sweeps) {
      for (const Cell& cell : sweep.cells)
        datasets.insert(cell.keys.contains("data.dataset") ? cell.keys.at("data.dataset")
                                                           : defaults.raw("data.dataset"));
    }
    table.rows.push_back({plan.experiment.name(), joined({datasets.begin(), datasets.end()}),
                          std::to_string(claims_of(plan).size()), plan.experiment.base.text("title")});
  }
  std::cout << as_terminal_text(table) << "\nfiles: " << printable(files.front().parent_path().string())
            << "/\n";
  return 0;
}

void print_backlog(const Backlog& backlog) {
  for (const Job& job : backlog.missing) std::cout << printable(job.name) << '\n';
  std::cout << backlog.missing.size() << " runs are missing, " << backlog.finished.size() << " are done\n";
}

void write_report(const CommandLine& line, const ReportPage& report, const std::filesystem::path& out) {
  const bool has_page = can_write_pages();
  if (has_page) write_page(report, out / "index.html");
  if (line.verbosity < 0) return;
  std::cout << "results: " << printable((has_page ? out / "index.html" : out).string())
            << (has_page ? "\n" : " (no index.html: this program was built without Chart.js)\n");
}

int report_verdicts(const CommandLine& line, const Plan& plan, RunStore& store) {
  const std::vector<Verdict> verdicts = judge_claims(plan, store);
  std::cout << terminal_text(plan, verdicts, store) << std::flush;
  if (const std::string out = flag_value(line, "out"); !out.empty())
    write_report(line, {plan.experiment.name(), {write_results(plan, store, out)}}, out);
  return std::ranges::contains(verdicts, Verdict::Kind::fails, &Verdict::kind) ? kClaimFails : 0;
}

int run_experiment(const CommandLine& line, bool reports) {
  if (line.positional.size() != 2)
    throw ConfigError(
        "gossamer experiment run: expected one NAME or FILE; gossamer experiment list has the names");
  const WorkerSettings workers = workers_from_flags(line, reports);
  RunStore store = store_from_flags(line);
  StopSignal stop;  // must be made before libtorch starts threads
  const Plan plan =
      checked_plan({find_experiment(line.positional[1]), request_from_flags(line)}, store, line.verbosity);
  const auto scripts = line.all_extra.find("script");
  check_scripts_are_allowed(plan,
                            scripts != line.all_extra.end() ? scripts->second : std::vector<std::string>());
  check_without_warnings(line, plan, store, stop);
  if (reports) warn_of_unexpected_test_size(plan, store);
  if (line.extra.contains("plan") && !stop.requested()) {
    if (reports) print_backlog(backlog_of(plan, store));
    return 0;
  }
  if (reports && !stop.requested()) {
    if (const std::string out = flag_value(line, "out"); !out.empty()) make_folder(out);
    save_invocation(plan, store.root());
  }
  if (execute_missing_runs(plan, store, workers, [&] { return stop.requested(); }))
    return reports ? report_verdicts(line, plan, store) : 0;
  if (reports) log_warning("interrupted; the same command resumes");
  return kInterrupted;
}

int run_on_any_rank(const CommandLine& line) {
  const bool reports = mpi_env_number("OMPI_COMM_WORLD_RANK", "PMI_RANK", 0) == 0;
  try {
    return run_experiment(line, reports);
  } catch (const Error&) {
    // Let rank 0 print the error, which it most likely has too; mpirun then ends the other ranks.
    if (!reports) std::this_thread::sleep_for(kFirstRankReports);
    throw;
  }
}

std::vector<Invocation> invocations_to_report(const CommandLine& line, const RunStore& store) {
  std::vector<Invocation> all;
  for (std::size_t i = 1; i < line.positional.size(); ++i)
    all.push_back({find_experiment(line.positional[i]), request_from_flags(line)});
  if (!all.empty()) return all;
  refuse_flags(line, {"seeds", "quick", "only", "set"},
               "report without a NAME, which shows each as it was run last");
  all = saved_invocations(store.root());
  std::erase_if(all, [](const Invocation& invocation) {
    if (std::error_code ignored; std::filesystem::exists(invocation.file, ignored)) return false;
    log_warning(invocation.file.string() + " is gone, and is left out of the report");
    return true;
  });
  if (all.empty())
    throw FileError(store.root().string() +
                    ": no experiment has been run here; gossamer experiment run NAME "
                    "does that, --runs names another folder");
  return all;
}

int report_experiments(const CommandLine& line) {
  refuse_flags(line, {"jobs", "script", "plan"}, "report");
  const std::filesystem::path out = flag_value(line, "out");
  if (out.empty()) throw ConfigError("gossamer experiment report: --out DIR is missing");
  RunStore store = store_from_flags(line);
  ReportPage report{"Experiments", {}};
  for (const Invocation& invocation : invocations_to_report(line, store)) {
    const Plan plan = checked_plan(invocation, store, line.verbosity);
    const Backlog backlog = backlog_of(plan, store);
    const std::string name = plan.experiment.name();
    if (backlog.finished.empty()) {
      const std::string message = store.root().string() + " has no run of " + name +
                                  " with these flags and this data ($GOSSAMER_DATA); " +
                                  command_for_plan(plan) + " makes them";
      if (line.positional.size() > 1) throw FileError(message);
      log_warning(message);
      continue;
    }
    if (!backlog.missing.empty())
      log_warning(name + ": " + std::to_string(backlog.missing.size()) + " runs are missing; " +
                  command_for_plan(plan) + " makes them");
    report.sections.push_back(write_results(plan, store, out / name));
  }
  if (report.sections.empty())
    throw FileError(store.root().string() + ": there is no finished run to report");
  write_report(line, report, out);
  return 0;
}

}  // namespace
}  // namespace gossamer::experiment

namespace gossamer {

int experiment_command(const CommandLine& line) {
  const std::string& verb = line.positional.at(0);
  if (verb == "list") return experiment::list_experiments(line);
  if (verb == "run") return experiment::run_on_any_rank(line);
  if (verb == "report") return experiment::report_experiments(line);
  throw ConfigError("gossamer experiment " + verb + ": " +
                    experiment::expected_one_of(verb, {"list", "run", "report"}));
}

}  // namespace gossamer
