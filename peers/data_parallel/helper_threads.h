#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>
#include <vector>

#include "core/system/spare_cores.h"

namespace gossamer {

// Threads that share the long loops of the thread that made this object.
class HelperThreads final : public SpareCores {
 public:
  explicit HelperThreads(std::size_t count);

 private:
  void share(std::size_t count, const Task& task) override;
  void take_tasks(std::unique_lock<std::mutex>& lock);

  std::mutex mutex_;
  std::condition_variable_any changed_;
  const Task* task_ = nullptr;
  std::size_t waiting_ = 0, unfinished_ = 0;
  std::vector<std::jthread> threads_;  // last, so that they end first
};

}  // namespace gossamer
