// Runs a test in another language with the program loaded once, since loading libtorch takes longer than a
// small run. The test finds kRank in $GOSSAMER, and each start of that is a fork of the loaded program.
//
//   preloaded COMMAND...
//
// The program is loaded at the first start. rank.cpp says which starts are real ones. A test that stops or
// inspects the process needs one too, and unsets GOSSAMER_RANK_SOCKET.
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "support/process.h"
#include "support/rank_socket.h"
#include "support/ranks.h"

int main(int argc, char** argv) {
  using namespace gossamer::testing;
  const TemporaryFolder folder;
  const std::string socket = (folder / "socket").string();
  const int listener = listen_at(socket);
  if (argc < 2 || listener < 0) return 2;
  const pid_t server = fork();
  if (server == 0) serve_ranks(listener);
  if (server < 0) return 1;
  const pid_t test = fork();
  if (test == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setenv(kRankSocket, socket.c_str(), 1);
    setenv("GOSSAMER", kRank.c_str(), 1);
    setenv("GOSSAMER_FORK_SERVER", std::to_string(server).c_str(), 1);
    execvp(argv[1], argv + 1);
    std::perror(argv[1]);
    _exit(127);
  }
  int status = 0;
  if (test < 0 || waitpid(test, &status, 0) < 0) return 1;
  kill(server, SIGKILL);
  waitpid(server, nullptr, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
