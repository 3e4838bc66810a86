#include "cli/fleet/many_clients.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <thread>

#include "cli/failure.h"
#include "cli/stop_signal.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/system/end_process.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kLook{50};

// A pipe that carries the errors of client processes to their parent.
class ErrorPipe {
 public:
  ErrorPipe() {
    if (pipe2(ends_.data(), O_CLOEXEC | O_NONBLOCK) != 0)
      throw RunError(std::string("client.processes: no pipe can be made: ") + std::strerror(errno));
  }
  ~ErrorPipe() {
    for (const int end : ends_) close(end);
  }
  ErrorPipe(const ErrorPipe&) = delete;
  ErrorPipe& operator=(const ErrorPipe&) = delete;

  // Sends an error to the parent. Returns false if the pipe has not taken it.
  bool send_error(std::string reason) const {
    reason.resize(std::min<std::size_t>(reason.size(), PIPE_BUF - 1));  // so that the write is atomic
    reason += '\0';
    return write(ends_[1], reason.data(), reason.size()) == std::ssize(reason);
  }

  // Reads the pipe, and prints the errors that have not been printed yet.
  void print_new_errors() {
    std::array<char, PIPE_BUF> bytes{};
    for (ssize_t count = 0; (count = read(ends_[0], bytes.data(), bytes.size())) > 0;)
      unread_.append(bytes.data(), static_cast<std::size_t>(count));
    for (std::size_t end = 0; (end = unread_.find('\0')) != std::string::npos; unread_.erase(0, end + 1)) {
      const auto [reason, is_new] = said_.insert(unread_.substr(0, end));
      if (is_new) std::fprintf(stderr, "gossamer: %s\n", reason->c_str());
    }
  }

 private:
  std::array<int, 2> ends_{};
  std::string unread_;
  std::set<std::string> said_;
};

int exit_code_of(int status) { return WIFEXITED(status) ? WEXITSTATUS(status) : 3; }

// Waits until all children have ended, and returns the largest of their exit codes.
int wait_for_children(std::map<pid_t, std::int64_t> running, std::int64_t first, ErrorPipe& reasons) {
  StopSignal stop;
  bool told = false;
  int worst = 0, least = 255;
  const std::size_t count = running.size();
  std::string failed;
  std::size_t failures = 0;
  while (!running.empty()) {
    int status = 0;
    const pid_t ended = waitpid(-1, &status, WNOHANG);
    reasons.print_new_errors();
    if (const auto client = running.find(ended); client != running.end()) {
      if (const int code = exit_code_of(status); code != 0) {
        worst = std::max(worst, code);
        least = std::min(least, code);
        ++failures;
        if (!failed.empty()) failed += ", ";
        failed += (first < 0 ? "process " : "client ") +
                  std::to_string(std::max<std::int64_t>(first, 0) + client->second) + " (" +
                  std::to_string(code) + ")";
      }
      running.erase(client);
      continue;
    }
    if (!told && stop.requested()) {
      told = true;
      for (const auto& [process, index] : running) kill(process, SIGTERM);
    }
    std::this_thread::sleep_for(kLook);
  }
  if (failures == count && least == worst) {
    log_warning("all " + std::to_string(count) + " clients ended with exit code " + std::to_string(worst));
  } else if (failures > 0) {
    log_warning(std::to_string(failures) + " of " + std::to_string(count) +
                " clients ended with an error (exit code): " + failed);
  }
  return worst;
}

}  // namespace

void choose_clients(const std::string& ids, Options& options) {
  const auto number = [](std::string_view text) {
    std::int64_t value = -1;
    return std::from_chars(text.begin(), text.end(), value).ptr == text.end() ? value : -1;
  };
  const std::size_t dash = ids.find('-');
  const std::int64_t first = number(ids.substr(0, dash));
  const std::int64_t last = dash == std::string::npos ? first : number(ids.substr(dash + 1));
  if (first < 0 || last < first || last - first >= kMostProcesses)
    throw ConfigError("--ids " + ids + ": expected FIRST-LAST, such as 0-99, for at most " +
                      std::to_string(kMostProcesses) + " clients");
  options.set("client.id", std::to_string(first));
  options.set("client.processes", std::to_string(last - first + 1));
}

int run_clients(const CommandLine& line, std::int64_t count,
                const std::function<int(const CommandLine&)>& run_one) {
  const std::int64_t first = line.options.integer("client.id");
  std::map<pid_t, std::int64_t> running;
  ErrorPipe reasons;
  for (std::int64_t i = 0; i < count; ++i) {
    std::cout.flush();
    std::fflush(nullptr);
    const pid_t process = fork();
    if (process < 0) {
      const std::string reason = std::strerror(errno);
      for (const auto& [started, index] : running) kill(started, SIGTERM);
      throw RunError("client.processes = " + std::to_string(count) + ": process " + std::to_string(i) +
                     " cannot be started: " + reason);
    }
    if (process > 0) {
      running[process] = i;
      continue;
    }
    // In its own process group, the client gets Ctrl-C only from the parent, and so only once.
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    CommandLine own = line;
    if (first >= 0) own.options.set("client.id", std::to_string(first + i));
    if (i > 0) set_up_logging(kErrorsOnly, line.options.flag("run.timestamps"));
    // The child must not return, since only the parent goes on to the next configuration.
    try {
      end_process(run_within_memory(run_one, own));
    } catch (const std::exception& error) {
      const FailedExit failure = failed_exit_of(error);
      if (!reasons.send_error(failure.line)) throw;
      end_process(failure.exit_code);
    }
  }
  return wait_for_children(std::move(running), first, reasons);
}

}  // namespace gossamer
