#pragma once

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "engine/c/role.h"

namespace gossamer {

// Requests from the thread of a run to its loop, and the answers back. Thread-safe.
class RequestQueue {
 public:
  using Ticket = std::uint64_t;

  RequestQueue();  // throws RunError without a free file descriptor
  ~RequestQueue();
  RequestQueue(const RequestQueue&) = delete;
  RequestQueue& operator=(const RequestQueue&) = delete;

  // Before the run's thread starts.
  void set_batching(Batching batching) { batching_ = batching; }
  std::size_t least_open() const { return batching_ ? std::max(batching_->size, batching_->open) : 0; }

  // For the run. A request that needs no answer; it goes before all questions.
  void tell(LoopRequest request);
  // The next request gets this folder.
  void tell_folder(std::string folder);
  // A question, whose model has an owner. wait() or call_off() follows.
  Ticket ask(LoopRequest request);
  // Moves the question before the others, and takes its answer. The answer is empty if the question is called
  // off or `gives_up` returns true, which is asked at first and after wake(), and must not use the queue.
  LoopAnswer wait(Ticket ticket, const std::function<bool()>& gives_up = {});
  void call_off(Ticket ticket);
  // pop() throws this after the waiting requests.
  void fail(std::exception_ptr failure);

  // For the loop. GOSSAMER_IDLE at the deadline.
  LoopRequest pop(LoopRole::Clock::time_point deadline);
  // Ignored if the request is called off.
  void answer(Ticket ticket, LoopAnswer answer);
  bool is_called_off(Ticket ticket) const;
  // Calls off all open and later questions.
  void call_off();
  void wake();
  // Readable while pop() would not wait.
  int descriptor() const noexcept { return descriptor_; }

 private:
  // By round, learning rate and the model's checksum.
  using Batches = std::map<std::tuple<Round, double, std::uint64_t>, std::vector<LoopRequest>>;

  void release_batch_of(Ticket ticket);
  bool has_news() const { return !notices_.empty() || !questions_.empty() || failure_; }
  // These take the held lock of mutex_.
  void release(Batches::iterator batch, std::unique_lock<std::mutex> lock);
  void announce(std::unique_lock<std::mutex> lock);
  void withdraw(Ticket ticket, std::unique_lock<std::mutex> lock);

  mutable std::mutex mutex_;
  std::condition_variable requested_, answered_;
  std::deque<LoopRequest> notices_, questions_;
  std::optional<Batching> batching_;
  // Only the run's thread releases them, so their members do not depend on the speed of the loop.
  Batches unfilled_;
  std::map<Ticket, std::optional<LoopAnswer>> open_;
  std::exception_ptr failure_;
  std::string folder_;
  Ticket tickets_ = 0;
  Ticket awaited_ = 0;  // other answers wake nobody
  bool is_called_off_ = false;
  bool is_readable_ = false;
  int descriptor_;
};

}  // namespace gossamer
