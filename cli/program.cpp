// The program: one command line, one command, one exit code.
#include "cli/program.h"

#include <unistd.h>

#include <csignal>
#include <functional>
#include <iostream>
#include <map>
#include <set>

#include "cli/commands.h"
#include "cli/failure.h"
#include "cli/help/help.h"
#include "cli/list.h"
#include "cli/plot.h"
#include "cli/stop_signal.h"
#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/system/end_process.h"
#include "core/tuning.h"
#include "engine/settings/configuration.h"
#include "engine/settings/limits.h"

namespace gossamer {
namespace {

using Command = std::function<int(const CommandLine&)>;

// The pages that describe the whole command line are no lists.
int list_or_write(const CommandLine& line) {
  bool has_written = false;
  const auto write_if_asked = [&](const char* flag, const auto& text) {
    if (!line.extra.contains(flag)) return;
    write_atomically(line.extra.find(flag)->second, text());
    has_written = true;
  };
  write_if_asked("man", [&] { return man_page(commands(), line.options.schema()); });
  write_if_asked("completion", [&] { return bash_completion(commands(), line.options.schema()); });
  write_if_asked("combinations", combinations_page);
  return has_written && !line.extra.contains("reference") ? 0 : list_command(line, all_methods());
}

std::map<std::string, Command> command_table() {
  return {
      {"init", init_command},
      {"partition", partition_command},
      {"experiment", experiment_command},
      {"simulate", simulate_command},
#ifdef GOSSAMER_HAVE_MPI
      {"train", train_command},
#endif
#ifdef GOSSAMER_HAVE_ZMQ
      {"server", server_command},     {"client", client_command},   {"keygen", keygen_command},
      {"clients", clients_command},   {"second-server", second_server_command},
      {"edge", edge_command},         {"check", site_command},      {"enrol", site_command},
      {"admit", site_command},        {"revoke", site_command},     {"audit", site_command},
#endif
      {"evaluate", evaluate_command}, {"predict", predict_command}, {"plot", plot_command},
      {"list", list_or_write},        {"pca", pca_command},         {"account", account_command},
      {"bench", bench_command},       {"export", export_command},   {"exits", exits_command},
  };
}

// Otherwise the second run would find out when the first is over.
void check_folders(const CommandLine& line) {
  std::set<std::string> folders{line.options.text("run.out")};
  for (const Options& options : line.next) {
    const std::string& folder = options.text("run.out");
    if (!folder.empty() && !folders.insert(folder).second && line.command == "server")
      throw ConfigError(
          "run.out = " + folder +
          ": each configuration needs a folder of its own; set run.out in the files, or nowhere");
  }
}

int run(int argc, char** argv, Standby* standby) {
  const auto schema = full_schema();
  CommandLine line = parse_command_line({argv + 1, argv + argc}, commands(), schema);
  line.standby = standby;
  if (line.version) {
    std::cout << version_text();
    return 0;
  }
  if (line.help) {
    std::cout << (line.command.empty() ? usage(commands()) : usage(commands(), line.command, *schema));
    return 0;
  }
  set_up_logging(line.verbosity, line.options.flag("run.timestamps"));
  if (line.command != "train") {  // which logs them once for all ranks
    for (const std::string& warning : line.warnings) log_warning(warning);
  }
  // What all-reduces are compared with is measured as other programs have it, unless it is asked for as runs
  // do.
  const bool compares = line.command == "bench" && line.positional.at(0) == "allreduce";
  if (!compares || line.extra.contains("kept_memory")) tune_allocator();
  raise_open_file_limit(0);
  const auto table = command_table();
  const auto command = table.find(line.command);
  if (command == table.end()) {
    throw ConfigError("gossamer " + line.command +
                      ": this build has no transport for it; configure with -DGOSSAMER_WITH_" +
                      (line.command == "train" ? "MPI" : "ZMQ") + "=ON");
  }
  check_folders(line);
  int code = run_within_memory(command->second, line);
  for (const Options& options : line.next) {
    if (code != 0 || was_stopped()) break;
    CommandLine next = line;
    next.options = options;
    next.follows_run = true;
    code = run_within_memory(command->second, next);
  }
  return code;
}

}  // namespace
}  // namespace gossamer

extern "C" int gossamer_main_with(int argc, char** argv, gossamer::Standby* standby) {
  // A file that grows beyond ulimit -f fails like one on a full disk: with an error, not with a signal.
  std::signal(SIGXFSZ, SIG_IGN);
  try {
    return gossamer::with_output_written(gossamer::run(argc, argv, standby));
  } catch (const std::exception& error) {
    return gossamer::report_failure(error);
  }
}

extern "C" int gossamer_main(int argc, char** argv) { return gossamer_main_with(argc, argv, nullptr); }

int gossamer::run_program(int argc, char** argv) {
  // OpenBLAS was loaded before main(). If this fails, the program is slower and does the same.
  // By the link's own path, ps would call the process "exe".
  std::error_code ignored;
  if (settle_environment()) execv(std::filesystem::read_symlink("/proc/self/exe", ignored).c_str(), argv);
  return gossamer_main(argc, argv);
}
