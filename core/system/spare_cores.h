#pragma once

#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace gossamer {

// While this object lives, its helper threads share the long loops of the thread that made it.
class SpareCores {
 public:
  explicit SpareCores(std::size_t helpers);
  ~SpareCores();
  SpareCores(const SpareCores&) = delete;
  SpareCores& operator=(const SpareCores&) = delete;

  // Calls task(0) to task(count - 1), in any order, and returns when all have ended. The calling thread's
  // helpers take part, if it has any. `task` must not throw.
  static void for_each(std::size_t count, const std::function<void(std::size_t)>& task);

 private:
  void take_tasks(std::unique_lock<std::mutex>& lock);

  std::mutex mutex_;
  std::condition_variable_any changed_;
  const std::function<void(std::size_t)>* task_ = nullptr;
  std::size_t waiting_ = 0, unfinished_ = 0;
  std::vector<std::jthread> helpers_;  // last, so that they end first
};

}  // namespace gossamer
