#include "client/gathering.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <exception>
#include <functional>
#include <mutex>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "core/system/input_memory.h"
#include "core/system/launcher.h"
#include "core/system/processors.h"

namespace gossamer {
namespace {

// The work that justifies another thread: clearly more than starting it takes.
constexpr std::chrono::microseconds kMinThreadWork(250);
// Memory per reader thread: its stack, its malloc arena and a large photo, and as much again for training.
constexpr std::uint64_t kBytesPerReader = 500'000'000;

// Counts the process's reader threads, or each trainer of a simulation would start one per core.
std::atomic<int>& running_readers() {
  static std::atomic<int> count = 0;
  return count;
}

// Calls read(i) for each i below a count. Threads take indices in order, so all before a failed one are done.
class ParallelGather {
 public:
  ParallelGather(std::size_t count, std::function<void(std::size_t)> read)
      : count_(count), read_(std::move(read)), failed_(count) {}

  void run(int cores) {
    const auto begin = std::chrono::steady_clock::now();
    std::chrono::nanoseconds spent(0);
    while (spent < kMinThreadWork && read_next()) spent = std::chrono::steady_clock::now() - begin;
    const auto done = static_cast<std::int64_t>(std::clamp<std::size_t>(next_, 1, count_));
    const std::int64_t left = static_cast<std::int64_t>(count_) - done;
    read_remaining_examples(std::min(left, spent / done * left / kMinThreadWork) - 1, cores);
    if (error_) std::rethrow_exception(error_);
  }

 private:
  void read_remaining_examples(std::int64_t further_threads, int cores) {
    std::vector<std::jthread> threads;
    while (std::ssize(threads) < further_threads && start_reader(threads, cores)) {
    }
    while (read_next()) {
    }
  }

  bool start_reader(std::vector<std::jthread>& threads, int cores) {
    try {
      if (++running_readers() < cores) {
        threads.emplace_back([this] {
          while (read_next()) {
          }
          --running_readers();
        });
        return true;
      }
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the threads so far do the work
    }
    --running_readers();
    return false;
  }

  bool read_next() noexcept {
    const std::size_t i = next_++;
    if (i >= count_) return false;
    try {
      read_(i);
      return true;
    } catch (...) {
      next_ = count_;
      const std::scoped_lock lock(mutex_);
      if (i < failed_) std::tie(failed_, error_) = std::pair(i, std::current_exception());
      return false;
    }
  }

  std::size_t count_;
  std::function<void(std::size_t)> read_;
  std::atomic<std::size_t> next_ = 0;
  std::mutex mutex_;
  std::size_t failed_;
  std::exception_ptr error_;
};

// Returns whether an index repeats. Augmentation counts an example's uses, so repeats must keep their order.
bool has_repetitions(std::span<const std::int64_t> indices) {
  std::vector sorted(indices.begin(), indices.end());
  std::ranges::sort(sorted);
  return std::ranges::adjacent_find(sorted) != sorted.end();
}

}  // namespace

int cores_for_reading() {
  static const int cores = [] {
    const auto share = static_cast<int>(std::thread::hardware_concurrency()) / processes_on_this_host();
    const auto room = static_cast<int>(1 + memory_room().free / kBytesPerReader);
    return std::clamp(std::min(share, room), 1, usable_threads());
  }();
  return cores;
}

template <class Feature>
void gather_on_cores(const ExampleSet& examples, std::span<const std::int64_t> indices, Feature* features,
                     std::int64_t* labels, int cores) {
  const ExampleShape& shape = examples.shape();
  // With random crops even a small set reads its files, since each crop is decoded anew.
  const bool reads_files = examples.is_on_demand() || shape.crop > 0;
  if (cores < 2 || indices.size() < 2 || !reads_files || has_repetitions(indices))
    return examples.gather(indices, features, labels);
  const auto length = static_cast<std::size_t>(shape.feature_count());
  ParallelGather(indices.size(), [&](std::size_t i) {
    examples.gather(indices.subspan(i, 1), features + i * length,
                    labels + i * static_cast<std::size_t>(shape.labels));
  }).run(cores);
}

template void gather_on_cores(const ExampleSet&, std::span<const std::int64_t>, float*, std::int64_t*, int);
template void gather_on_cores(const ExampleSet&, std::span<const std::int64_t>, std::int64_t*, std::int64_t*,
                              int);

}  // namespace gossamer
