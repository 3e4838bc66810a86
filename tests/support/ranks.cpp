#include "support/ranks.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <vector>

#include "core/end_process.h"
#include "support/process.h"
#include "support/program.h"
#include "support/rank_socket.h"

namespace gossamer::testing {
namespace {

std::vector<std::string> strings_of(pid_t process, const char* name) {
  std::istringstream all(read_file(std::filesystem::path("/proc") / std::to_string(process) / name));
  std::vector<std::string> strings;
  for (std::string one; std::getline(all, one, '\0');) strings.push_back(one);
  return strings;
}

// With the words, the environment and the working directory of `asking`.
[[noreturn]] void be_rank(int connection, pid_t asking) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::vector<std::string> words = strings_of(asking, "cmdline");
  std::vector<std::string> variables = strings_of(asking, "environ");
  std::filesystem::current_path(std::filesystem::path("/proc") / std::to_string(asking) / "cwd");
  clearenv();
  for (std::string& variable : variables) putenv(variable.data());
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  close(connection);
  end_process(kProgramMain(static_cast<int>(words.size()), arguments.data()));
}

// Until the rank has ended, or who asked for it: then it is killed.
[[noreturn]] void serve(int connection) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (!take_outputs(connection)) _exit(1);
  const pid_t rank = fork();
  if (rank == 0) be_rank(connection, peer_of(connection));
  send_number(connection, rank);
  pollfd ends[] = {{static_cast<int>(syscall(SYS_pidfd_open, rank, 0)), POLLIN, 0}, {connection, POLLIN, 0}};
  poll(ends, 2, -1);
  if (ends[0].revents == 0) kill(rank, SIGKILL);
  int status = 0;
  waitpid(rank, &status, 0);
  send_number(connection, status);
  _exit(0);
}

// With SIG_IGN the ranks' CPU time would count for no process.
void reap(int) {
  while (waitpid(-1, nullptr, WNOHANG) > 0) continue;
}

}  // namespace

const std::string kRank = GOSSAMER_RANK;

void serve_ranks(int listener) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::signal(SIGCHLD, reap);
  while (true) {
    const int connection = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    if (connection < 0) _exit(1);
    if (fork() == 0) {
      std::signal(SIGCHLD, SIG_DFL);
      close(listener);
      serve(connection);
    }
    close(connection);
  }
}

}  // namespace gossamer::testing
