#include "peers/data_parallel/helper_threads.h"

namespace gossamer {

HelperThreads::HelperThreads(std::size_t count) {
  while (threads_.size() < count) {
    threads_.emplace_back([this](const std::stop_token& stop) {
      std::unique_lock lock(mutex_);
      while (changed_.wait(lock, stop, [&] { return waiting_ > 0; })) take_tasks(lock);
    });
  }
}

void HelperThreads::share(std::size_t count, const Task& task) {
  std::unique_lock lock(mutex_);
  task_ = &task;
  waiting_ = unfinished_ = count;
  changed_.notify_all();
  take_tasks(lock);
  changed_.wait(lock, [&] { return unfinished_ == 0; });
}

void HelperThreads::take_tasks(std::unique_lock<std::mutex>& lock) {
  while (waiting_ > 0) {
    const std::size_t number = --waiting_;
    lock.unlock();
    (*task_)(number);
    lock.lock();
    if (--unfinished_ == 0) changed_.notify_all();
  }
}

}  // namespace gossamer
