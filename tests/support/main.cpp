// The tests' main(): GoogleTest's own and, with --each_apart, a process for each test, or for each N of them,
// forked from one that has loaded the libraries. Loading libtorch's takes longer than most tests.
//
//   TESTS --each_apart [--together=N] [--jobs=N] [--limit=SECONDS] [--without=PATTERN]...
//                      [--slow=PATTERN]... [--only_slow] [--files=PATTERNS] [--except_files=PATTERNS]
//
// GOSSAMER_TEST_CASES  only these tests: patterns with colons between them
// GOSSAMER_TEST_JOBS   as many at a time, whatever --jobs says
// GOSSAMER_TEST_REPORT a file for a line per test: result, seconds, seconds of processors, name
#include <fnmatch.h>
#include <gmock/gmock.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include "tests/support/pidfd.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "core/system/end_process.h"

namespace {

using Clock = std::chrono::steady_clock;

// The tests of one process.
struct Group {
  std::deque<std::string> names;
  pid_t id = -1;
  int ended = -1;    // readable when the process has ended
  int output = -1;   // what it printed
  int results = -1;  // a line for each test that has ended
  off_t seen = 0;    // bytes of results when the limit was last looked at
  Clock::time_point start;
};

struct Settings {
  std::size_t jobs = std::max(1U, std::thread::hardware_concurrency());
  std::size_t together = 1;
  std::chrono::seconds limit{120};
  std::vector<std::string> without;  // patterns of the names of tests that are reported as skipped
  std::vector<std::string> slow;     // likewise of those that run with --only_slow, and only then
  bool only_slow = false;
  std::vector<std::string> files{"*"}, except_files;  // patterns of the tests' source files
};

bool matches_any(const std::vector<std::string>& patterns, const std::string& name) {
  return std::ranges::any_of(
      patterns, [&](const std::string& pattern) { return fnmatch(pattern.c_str(), name.c_str(), 0) == 0; });
}

std::vector<std::string> patterns_in(const std::string& text) {
  std::vector<std::string> patterns;
  std::istringstream all(text);
  for (std::string pattern; std::getline(all, pattern, ':');) patterns.push_back(pattern);
  return patterns;
}

std::deque<std::string> chosen_cases(const Settings& settings) {
  const char* const only = std::getenv("GOSSAMER_TEST_CASES");
  const std::vector<std::string> wanted = patterns_in(only == nullptr ? "*" : only);
  std::deque<std::string> cases;
  const auto& all = *testing::UnitTest::GetInstance();
  for (int s = 0; s < all.total_test_suite_count(); ++s) {
    const auto& suite = *all.GetTestSuite(s);
    for (int t = 0; t < suite.total_test_count(); ++t) {
      const std::string file = suite.GetTestInfo(t)->file();
      if (!matches_any(settings.files, file) || matches_any(settings.except_files, file)) continue;
      const std::string name = std::string(suite.name()) + '.' + suite.GetTestInfo(t)->name();
      if (matches_any(wanted, name)) cases.push_back(name);
    }
  }
  return cases;
}

double processor_seconds() {
  double seconds = 0;
  for (const int who : {RUSAGE_SELF, RUSAGE_CHILDREN}) {
    rusage used{};
    getrusage(who, &used);
    for (const timeval& time : {used.ru_utime, used.ru_stime})
      seconds += static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  }
  return seconds;
}

// Writes a line for each test that ends: result, seconds, seconds of processors, name.
class Reporter final : public testing::EmptyTestEventListener {
 public:
  explicit Reporter(int file) : file_(file) {}
  void OnTestStart(const testing::TestInfo&) override {
    start_ = Clock::now();
    used_ = processor_seconds();
  }
  void OnTestEnd(const testing::TestInfo& test) override {
    const auto& result = *test.result();
    const double seconds = std::chrono::duration<double>(Clock::now() - start_).count();
    dprintf(file_, "%s %.3f %.3f %s.%s\n",
            result.Failed()    ? "failed"
            : result.Skipped() ? "skipped"
                               : "passed",
            seconds, processor_seconds() - used_, test.test_suite_name(), test.name());
  }

 private:
  int file_;
  Clock::time_point start_;
  double used_ = 0;
};

// In the new process.
[[noreturn]] void run(const Group& group) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  dup2(group.output, STDOUT_FILENO);
  dup2(group.output, STDERR_FILENO);
  std::string filter;
  for (const std::string& name : group.names) filter += (filter.empty() ? "" : ":") + name;
  GTEST_FLAG_SET(filter, filter);
  // A site keeps its states and its privacy budget from run to run.
  if (const char* const states = std::getenv("GOSSAMER_STATE"))
    setenv("GOSSAMER_STATE", (states + ("/case-" + std::to_string(getpid()))).c_str(), 1);
  testing::UnitTest::GetInstance()->listeners().Append(std::make_unique<Reporter>(group.results).release());
  gossamer::end_process(RUN_ALL_TESTS());
}

void start(Group& group) {
  std::fflush(nullptr);
  group.output = memfd_create("output", MFD_CLOEXEC);
  group.results = memfd_create("results", MFD_CLOEXEC);
  group.start = Clock::now();
  group.id = fork();
  if (group.id == 0) run(group);
  if (group.output < 0 || group.results < 0 || group.id < 0) {
    std::perror("a test cannot be started");
    std::exit(1);
  }
  group.ended = gossamer::open_pidfd(group.id);
}

std::string content(int file) {
  std::string text(static_cast<std::size_t>(lseek(file, 0, SEEK_END)), '\0');
  text.resize(static_cast<std::size_t>(std::max<ssize_t>(0, pread(file, text.data(), text.size(), 0))));
  return text;
}

// The results of a process that has ended: printed, with its output unless all is well, and reported. Tests
// that it did not come to are left in `group`. Whether all passed.
bool finish(Group& group, std::ofstream& report) {
  int status = 0;
  waitpid(group.id, &status, 0);
  std::vector<std::string> lines;
  std::istringstream results(content(group.results));
  for (std::string line; std::getline(results, line);) lines.push_back(line);
  const auto has_failed = [](const std::string& line) { return line.starts_with("failed"); };
  for (std::size_t i = 0; i < lines.size() && !group.names.empty(); ++i) group.names.pop_front();
  const bool whole = status == 0 && group.names.empty();
  if (!whole && std::ranges::none_of(lines, has_failed)) {
    if (!group.names.empty()) {  // it ended in the middle of this one
      const double seconds = std::chrono::duration<double>(Clock::now() - group.start).count();
      lines.push_back("failed " + std::to_string(seconds) + " 0 " + group.names.front());
      group.names.pop_front();
    } else {  // after the last one: a leak, or a destructor
      lines.back().replace(0, lines.back().find(' '), "failed");
    }
  }
  const bool passed = std::ranges::none_of(lines, has_failed);
  const auto has_passed = [](const std::string& line) { return line.starts_with("passed"); };
  if (!std::ranges::all_of(lines, has_passed)) std::fputs(content(group.output).c_str(), stdout);
  if (WIFSIGNALED(status)) std::printf("%s\n", strsignal(WTERMSIG(status)));
  for (const std::string& line : lines) {
    std::printf("%s\n", line.c_str());
    report << line << std::endl;
  }
  close(group.ended);
  close(group.output);
  close(group.results);
  return passed;
}

// Whether the group's present test has had its time.
bool is_late(Group& group, std::chrono::seconds limit) {
  if (Clock::now() < group.start + limit) return false;
  const off_t size = lseek(group.results, 0, SEEK_END);
  if (size == group.seen) return true;
  group.seen = size;
  group.start = Clock::now();
  return false;
}

// Returns whether the pattern has matched a test.
bool leave_out(const std::string& pattern, std::deque<std::string>& cases, std::ofstream& report) {
  const auto removed = std::erase_if(cases, [&](const std::string& name) {
    if (fnmatch(pattern.c_str(), name.c_str(), 0) != 0) return false;
    report << "skipped 0 0 " << name << std::endl;
    return true;
  });
  if (removed > 0 || std::getenv("GOSSAMER_TEST_CASES") != nullptr) return true;
  std::printf("--without=%s: no such test\n", pattern.c_str());
  return false;
}

int run_each_apart(const Settings& settings) {
  std::ofstream report;
  if (const char* const path = std::getenv("GOSSAMER_TEST_REPORT")) report.open(path);
  std::deque<std::string> waiting = chosen_cases(settings);
  std::erase_if(waiting, [&](const std::string& name) {
    return matches_any(settings.slow, name) != settings.only_slow;
  });
  std::vector<Group> running;
  bool passed = !waiting.empty();
  if (!passed) std::puts("no test matches");
  for (const std::string& pattern : settings.without) passed &= leave_out(pattern, waiting, report);
  // Few tests are still spread over all jobs.
  const std::size_t together = std::clamp(waiting.size() / (2 * settings.jobs), 1UL, settings.together);
  while (!waiting.empty() || !running.empty()) {
    while (!waiting.empty() && running.size() < settings.jobs) {
      Group& group = running.emplace_back();
      while (!waiting.empty() && group.names.size() < together) {
        group.names.push_back(waiting.front());
        waiting.pop_front();
      }
      start(group);
    }
    std::vector<pollfd> ends;
    auto next_limit = Clock::time_point::max();
    for (const Group& group : running) {
      ends.push_back({group.ended, POLLIN, 0});
      next_limit = std::min(next_limit, group.start + settings.limit);
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next_limit - Clock::now()).count();
    poll(ends.data(), ends.size(), static_cast<int>(std::max<std::int64_t>(left, 0)));
    for (std::size_t i = running.size(); i-- > 0;) {
      Group& group = running[i];
      if (ends[i].revents == 0) {
        if (!is_late(group, settings.limit)) continue;
        std::printf("not done within %lld s\n", static_cast<long long>(settings.limit.count()));
        kill(group.id, SIGKILL);
      }
      passed &= finish(group, report);
      waiting.insert(waiting.begin(), group.names.begin(), group.names.end());
      running.erase(running.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }
  return passed ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  Settings settings;
  bool apart = false;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    const std::size_t value = word.find('=') + 1;
    if (word == "--each_apart") {
      apart = true;
    } else if (word.starts_with("--jobs=")) {
      settings.jobs = std::stoul(word.substr(value));
    } else if (word.starts_with("--together=")) {
      settings.together = std::max(1UL, std::stoul(word.substr(value)));
    } else if (word.starts_with("--limit=")) {
      settings.limit = std::chrono::seconds(std::stol(word.substr(value)));
    } else if (word.starts_with("--without=")) {
      settings.without.push_back(word.substr(value));
    } else if (word.starts_with("--slow=")) {
      settings.slow.push_back(word.substr(value));
    } else if (word.starts_with("--files=")) {
      settings.files = patterns_in(word.substr(value));
    } else if (word.starts_with("--except_files=")) {
      settings.except_files = patterns_in(word.substr(value));
    } else if (word == "--only_slow") {
      settings.only_slow = true;
    } else {
      std::fprintf(stderr, "%s: unknown option\n", argv[i]);
      return 2;
    }
  }
  if (const char* const jobs = std::getenv("GOSSAMER_TEST_JOBS")) settings.jobs = std::stoul(jobs);
  return apart ? run_each_apart(settings) : RUN_ALL_TESTS();
}
