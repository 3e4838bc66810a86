#include "cli/stop_signal.h"

#include <pthread.h>
#include <sys/signalfd.h>
#include <ucontext.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "core/error.h"

namespace gossamer {
namespace {

std::atomic<bool> stopped = false;

sigset_t stop_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  return signals;
}

// Runs in a thread that a library started before the signals were blocked, as OpenBLAS does when it is
// loaded. That thread blocks the signal from now on, and sends it to the process again.
void pass_signal_on(int number, siginfo_t*, void* context) {
  sigaddset(&static_cast<ucontext_t*>(context)->uc_sigmask, number);
  kill(getpid(), number);
}

void set_stop_action(const struct sigaction& action) {
  for (const int number : {SIGINT, SIGTERM}) sigaction(number, &action, nullptr);
}

}  // namespace

bool was_stopped() noexcept { return stopped; }
void note_stop() noexcept { stopped = true; }

void block_stop_signals() noexcept {
  const sigset_t signals = stop_signals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  struct sigaction action {};
  action.sa_sigaction = pass_signal_on;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  set_stop_action(action);
}

StopSignal::StopSignal() {
  block_stop_signals();
  const sigset_t signals = stop_signals();
  descriptor_ = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
  if (descriptor_ < 0) throw RunError(std::string("signalfd: ") + std::strerror(errno));
}

StopSignal::~StopSignal() { close(descriptor_); }

bool StopSignal::requested() {
  signalfd_siginfo info;
  if (!requested_ && read(descriptor_, &info, sizeof info) == sizeof info) {
    requested_ = true;
    note_stop();
    set_stop_action({});
    const sigset_t signals = stop_signals();
    pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);  // in this thread: the next one has its default effect
  }
  return requested_;
}

}  // namespace gossamer
