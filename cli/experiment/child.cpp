#include "cli/experiment/child.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "cli/experiment/words.h"
#include "core/error.h"
#include "core/files.h"

namespace gossamer::experiment {

std::filesystem::path program_path() {
  std::error_code error;
  std::filesystem::path path = std::filesystem::read_symlink("/proc/self/exe", error);
  if (error) throw RunError("cannot read /proc/self/exe: " + error.message());
  return path;
}

std::vector<std::string> command_of(const std::string& name,
                                    const std::map<std::string, std::string>& settings) {
  std::vector<std::string> command{program_path().string(), name, "-q"};
  for (const auto& [key, value] : settings)
    command.push_back(std::string("--").append(key).append("=").append(value));
  return command;
}

ChildProcess::ChildProcess(std::vector<std::string> command, std::filesystem::path log)
    : log_(std::move(log)) {
  std::vector<char*> words;
  words.reserve(command.size() + 1);
  for (std::string& word : command) words.push_back(word.data());
  words.push_back(nullptr);
  // Runs share the cores, so a script's own process gets one thread.
  std::string folder =
      std::string(kRunVariable) + '=' + std::filesystem::absolute(log_).parent_path().string();
  std::string threads = "OMP_NUM_THREADS=1";
  std::vector<char*> variables{folder.data()};
  for (char** variable = environ; *variable != nullptr; ++variable) variables.push_back(*variable);
  if (std::getenv("OMP_NUM_THREADS") == nullptr) variables.push_back(threads.data());
  variables.push_back(nullptr);
  const Descriptor output(::open(log_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
  if (output.get() < 0) throw RunError("cannot write " + log_.string() + ": " + std::strerror(errno));
  const pid_t parent = ::getpid();
  process_ = ::fork();
  if (process_ < 0) throw RunError(std::string("cannot start a run: ") + std::strerror(errno));
  if (process_ > 0) return;
  // fork() is used since posix_spawn() cannot tie a child to its parent. Only system calls are safe here.
  ::prctl(PR_SET_PDEATHSIG, SIGTERM);
  sigset_t none;
  sigemptyset(&none);
  for (const int number : {SIGINT, SIGTERM}) ::signal(number, SIG_DFL);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  if (::getppid() == parent && ::dup2(output.get(), STDOUT_FILENO) >= 0 &&
      ::dup2(output.get(), STDERR_FILENO) >= 0)
    ::execvpe(words.front(), words.data(), variables.data());
  ::_exit(127);
}

ChildProcess::~ChildProcess() {
  stop();
  while (!exit_code_ && ::waitpid(process_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

std::optional<int> ChildProcess::exit_code() {
  if (exit_code_) return exit_code_;
  int status = 0;
  const pid_t ended = ::waitpid(process_, &status, WNOHANG);
  if (ended == process_) exit_code_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  // Assume success if the child is gone without a status, which happens if SIGCHLD is ignored.
  if (ended < 0 && errno == ECHILD) exit_code_ = 0;
  return exit_code_;
}

void ChildProcess::stop() {
  if (!exit_code() && !std::exchange(is_stopping_, true)) ::kill(process_, SIGTERM);
}

std::string ChildProcess::last_output_line() const {
  constexpr std::string_view kName = "gossamer: ";
  const std::vector<std::string> lines = split_and_trim(read_text(log_), "\n");
  if (lines.empty()) return {};
  return lines.back().starts_with(kName) ? lines.back().substr(kName.size()) : lines.back();
}

}  // namespace gossamer::experiment
