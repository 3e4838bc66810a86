#include "core/system/spare_cores.h"

namespace gossamer {
namespace {

thread_local SpareCores* spare_cores_of_thread = nullptr;

}  // namespace

SpareCores::SpareCores(std::size_t helpers) {
  while (helpers_.size() < helpers) {
    helpers_.emplace_back([this](const std::stop_token& stop) {
      std::unique_lock lock(mutex_);
      while (changed_.wait(lock, stop, [&] { return waiting_ > 0; })) take_tasks(lock);
    });
  }
  if (helpers > 0) spare_cores_of_thread = this;
}

SpareCores::~SpareCores() { spare_cores_of_thread = nullptr; }

void SpareCores::for_each(std::size_t count, const std::function<void(std::size_t)>& task) {
  SpareCores* const cores = spare_cores_of_thread;
  if (cores == nullptr || count < 2) {
    for (std::size_t number = 0; number < count; ++number) task(number);
    return;
  }
  std::unique_lock lock(cores->mutex_);
  cores->task_ = &task;
  cores->waiting_ = cores->unfinished_ = count;
  cores->changed_.notify_all();
  cores->take_tasks(lock);
  cores->changed_.wait(lock, [&] { return cores->unfinished_ == 0; });
}

void SpareCores::take_tasks(std::unique_lock<std::mutex>& lock) {
  while (waiting_ > 0) {
    const std::size_t number = --waiting_;
    lock.unlock();
    (*task_)(number);
    lock.lock();
    if (--unfinished_ == 0) changed_.notify_all();
  }
}

}  // namespace gossamer
