// Ends a process in which OpenBLAS spins. OpenBLAS takes a large buffer per thread, and retries forever if
// ulimit denies it. No earlier check can know how many buffers a run needs, or what else it allocates first.
// So the dynamic linker finds this file's function, which times the call, before that of OpenBLAS.
#include <dlfcn.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <ctime>
#include <string_view>

namespace gossamer {
namespace {

bool has_resource_limit(int resource) {
  rlimit limit{};
  return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

void exit_for_lack_of_blas_memory(int /*signal*/) {
  constexpr std::string_view kLine =
      "gossamer: the memory ran out at OpenBLAS's buffer of up to 134 MB per thread; "
      "raise ulimit -v or ulimit -d, or lower run.threads\n";
  static constinit std::atomic_flag ending;
  if (ending.test_and_set()) return;
  [[maybe_unused]] const auto written = write(STDERR_FILENO, kLine.data(), kLine.size());
  _exit(3);
}

// A timer on the calling thread's CPU time, so that a busy machine or a stopped process does not set it off.
class BlasWatchdog {
 public:
  BlasWatchdog() {
    [[maybe_unused]] static const auto before = std::signal(SIGVTALRM, exit_for_lack_of_blas_memory);
    sigevent event{};
    event.sigev_notify = SIGEV_SIGNAL;
    event.sigev_signo = SIGVTALRM;
    armed_ = timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer_) == 0;
    constexpr itimerspec kHalfSecond{{}, {0, 500'000'000}};
    if (armed_) timer_settime(timer_, 0, &kHalfSecond, nullptr);
  }
  BlasWatchdog(const BlasWatchdog&) = delete;
  BlasWatchdog& operator=(const BlasWatchdog&) = delete;
  ~BlasWatchdog() {
    if (armed_) timer_delete(timer_);
  }

 private:
  timer_t timer_{};
  bool armed_ = false;
};

}  // namespace
}  // namespace gossamer

extern "C" [[gnu::visibility("default")]] void* blas_memory_alloc(int position) {
  static const auto allocate = reinterpret_cast<void* (*)(int)>(dlsym(RTLD_NEXT, "blas_memory_alloc"));
  static const bool limited =
      gossamer::has_resource_limit(RLIMIT_AS) || gossamer::has_resource_limit(RLIMIT_DATA);
  if (!limited) return allocate(position);
  const gossamer::BlasWatchdog watchdog;
  return allocate(position);
}
