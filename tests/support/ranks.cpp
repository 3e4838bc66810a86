#include "support/ranks.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <filesystem>
#include <vector>
#include "tests/support/pidfd.h"

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <sstream>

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
  if (!take_outputs(connection)) _exit(1);
  for (const auto& open :
       std::vector<std::filesystem::path>(std::filesystem::directory_iterator("/proc/self/fd"), {})) {
    if (const int descriptor = std::stoi(open.filename()); descriptor >= STDERR_FILENO + 1) close(descriptor);
  }
  std::vector<std::string> words = strings_of(asking, "cmdline");
  std::vector<std::string> variables = strings_of(asking, "environ");
  std::filesystem::current_path(std::filesystem::path("/proc") / std::to_string(asking) / "cwd");
  clearenv();
  for (std::string& variable : variables) putenv(variable.data());
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  become_program(static_cast<int>(words.size()), arguments.data());
}

struct ServedRank {
  int connection;
  pid_t id;
  int ended;  // readable once the rank has ended
};

// Returns whether the rank has ended. It is killed if the process that asked for it has ended.
bool reap(const ServedRank& rank) {
  pollfd ends[] = {{rank.ended, POLLIN, 0}, {rank.connection, POLLRDHUP, 0}};
  if (poll(ends, 2, 0) <= 0) return false;
  kill(rank.id, SIGKILL);
  int status = 0;
  waitpid(rank.id, &status, 0);
  send_number(rank.connection, status);
  close(rank.connection);
  close(rank.ended);
  return true;
}

}  // namespace

const std::string kRank = GOSSAMER_RANK;

void serve_ranks(int listener) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  std::vector<ServedRank> ranks;
  while (true) {
    std::vector<pollfd> events{{listener, POLLIN, 0}};
    for (const ServedRank& rank : ranks)
      events.insert(events.end(), {{rank.ended, POLLIN, 0}, {rank.connection, POLLRDHUP, 0}});
    poll(events.data(), events.size(), -1);
    // First, so that a killed rank has freed its ports and locks before its successor starts.
    std::erase_if(ranks, reap);
    if (events[0].revents == 0) continue;
    preload_program();
    const int connection = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    const pid_t rank = connection < 0 ? -1 : fork();
    if (rank < 0) _exit(1);
    if (rank == 0) be_rank(connection, peer_of(connection));
    send_number(connection, rank);
    ranks.push_back({connection, rank, open_pidfd(rank)});
  }
}

}  // namespace gossamer::testing
