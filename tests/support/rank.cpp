// What mpirun starts in the place of the program (ranks.h): it hands its outputs over to a process that has
// loaded the program, passes signals on to the fork that is the rank, and ends as that does.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <span>
#include <string_view>

#include "support/rank_socket.h"

namespace {

volatile std::sig_atomic_t rank = 0;

void pass_on(int signal) { kill(static_cast<pid_t>(rank), signal); }

// SIGKILL has no handler. But it closes this pipe, and the kernel then signals the pipe's owner.
void pass_on_sigkill() {
  int ends[2];
  if (pipe(ends) != 0) return;
  for (const int end : ends) {
    fcntl(end, F_SETOWN, static_cast<pid_t>(rank));
    fcntl(end, F_SETSIG, SIGKILL);
    fcntl(end, F_SETFL, O_ASYNC);
  }
}

// A fork has neither this process's limits nor its preloaded libraries, and cannot start itself.
bool needs_real_start(std::span<char*> words) {
  for (const auto resource : {RLIMIT_AS, RLIMIT_CPU, RLIMIT_DATA, RLIMIT_FSIZE}) {
    if (rlimit limit{}; getrlimit(resource, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY) return true;
  }
  return std::getenv("LD_PRELOAD") != nullptr || std::ranges::any_of(words, [](std::string_view word) {
           return word == "experiment" || word == "bench" || word.starts_with("--client.standby");
         });
}

}  // namespace

int main(int argc, char** argv) {
  using namespace gossamer::testing;
  const char* const path = std::getenv(kRankSocket);
  if (path == nullptr || needs_real_start({argv, argv + argc})) return execv(GOSSAMER_PROGRAM, argv);
  // The fork may be at work, and a test may signal it, before its id has arrived here.
  constexpr std::array kPassedOn{SIGINT, SIGTERM, SIGUSR1, SIGUSR2};
  sigset_t waiting, before;
  sigemptyset(&waiting);
  for (const int signal : kPassedOn) sigaddset(&waiting, signal);
  sigprocmask(SIG_BLOCK, &waiting, &before);
  for (const int signal : kPassedOn) std::signal(signal, pass_on);
  const int connection = connect_to(path);
  int id = 0, status = 0;
  if (connection < 0 || !send_outputs(connection) || !receive_number(connection, id)) return 3;
  rank = id;
  pass_on_sigkill();
  sigprocmask(SIG_SETMASK, &before, nullptr);
  if (!receive_number(connection, status)) return 3;
  if (WIFEXITED(status)) return WEXITSTATUS(status);
  std::signal(WTERMSIG(status), SIG_DFL);
  return std::raise(WTERMSIG(status));
}
