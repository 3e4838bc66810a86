#include "support/process.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include "tests/support/pidfd.h"
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <stdexcept>

#include "support/program.h"
#include "support/rank_socket.h"
#include "support/ranks.h"

namespace gossamer::testing {

Process::Process(const std::vector<std::string>& argv, const std::filesystem::path& log,
                 const std::map<std::string, std::string>& environment)
    : log_(log) {
  std::vector<char*> words;
  for (const std::string& word : argv) words.push_back(const_cast<char*>(word.c_str()));
  words.push_back(nullptr);
  std::fflush(nullptr);  // or the child would print what is left, too
  std::string rank_socket;
  if (std::ranges::find(argv, kRank) != argv.end()) {
    rank_socket = log.string() + ".ranks";
    std::filesystem::remove(rank_socket);
    const int listener = listen_at(rank_socket);
    if (listener < 0) throw std::runtime_error("no socket for ranks");
    ranks_ = fork();
    if (ranks_ == 0) serve_ranks(listener);
    close(listener);
  }
  pid_ = fork();
  if (pid_ < 0) throw std::runtime_error("fork failed");
  if (pid_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int out = open(log.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    dup2(out, STDOUT_FILENO);
    dup2(out, STDERR_FILENO);
    // An mpirun that ends removes the common folder of sessions, while another may be making its own in it.
    setenv("OMPI_MCA_orte_tmpdir_base", log.parent_path().c_str(), 1);
    for (const auto& [name, value] : environment) setenv(name.c_str(), value.c_str(), 1);
    if (!rank_socket.empty()) setenv(kRankSocket, rank_socket.c_str(), 1);
    if (argv[0] == kProgram) become_program(static_cast<int>(argv.size()), words.data());
    execvp(words[0], words.data());
    _exit(127);
  }
  pidfd_ = open_pidfd(pid_);
  if (pidfd_ < 0) throw std::runtime_error("pidfd_open failed");
}

Process::~Process() {
  if (!exit_code_) {
    kill(pid_, SIGTERM);
    if (!wait(std::chrono::seconds(5))) kill(pid_, SIGKILL);
    static_cast<void>(wait(std::chrono::seconds(5)));
  }
  close(pidfd_);
  if (ranks_ > 0) {
    kill(ranks_, SIGKILL);
    waitpid(ranks_, nullptr, 0);
  }
}

std::optional<int> Process::wait(std::chrono::milliseconds limit) {
  if (exit_code_) return exit_code_;
  pollfd descriptor{pidfd_, POLLIN, 0};
  if (poll(&descriptor, 1, static_cast<int>(limit.count())) <= 0) return std::nullopt;
  int status = 0;
  waitpid(pid_, &status, 0);
  exit_code_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  return exit_code_;
}

void Process::signal(int number) const { kill(pid_, number); }

std::string Process::output() const {
  std::string text = read_file(log_);
  std::erase(text, '\0');  // Open MPI 5 writes one after its notices
  return text;
}

TemporaryFolder::TemporaryFolder() {
  std::string pattern = (std::filesystem::temp_directory_path() / "gossamer-test-XXXXXX").string();
  if (mkdtemp(pattern.data()) == nullptr) throw std::runtime_error("mkdtemp failed");
  path_ = pattern;
}

TemporaryFolder::~TemporaryFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

// A server binds its port some time after the test has chosen it. Meanwhile an abstract socket with the port's
// name, which lasts as long as this process, keeps other tests from choosing it too.
static bool reserve_port(int port) {
  const int descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_un name{};
  name.sun_family = AF_UNIX;
  std::snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "gossamer-test-port-%d", port);
  if (bind(descriptor, reinterpret_cast<sockaddr*>(&name), sizeof name) == 0) return true;
  close(descriptor);
  return false;
}

int free_port() {
  // Below those that the kernel hands out, and beginning elsewhere in each process: tests run side by side.
  constexpr int kFirst = 10'000, kPorts = 20'000, kPerProcess = 16;
  static int next = getpid() * kPerProcess;
  for (int tried = 0; tried < kPorts; ++tried) {
    const int port = kFirst + next++ % kPorts;
    if (!reserve_port(port)) continue;
    const int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const bool free = bind(descriptor, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
    close(descriptor);
    if (free) return port;
  }
  throw std::runtime_error("no free port");
}

std::string read_file(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

}  // namespace gossamer::testing
