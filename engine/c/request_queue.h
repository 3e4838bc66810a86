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

  // Call this before the run's thread starts.
  void set_batching(Batching batching) { batching_ = batching; }
  std::size_t min_open_requests() const { return batching_ ? std::max(batching_->size, batching_->open) : 0; }

  // Called by the run: queues a request that needs no answer, ahead of all requests from ask().
  void push_notice(LoopRequest request);
  // Attaches the run folder's path to the next request.
  void attach_run_folder(std::string folder);
  // Queues a request that needs an answer; its model must own its memory. Follow with wait() or call_off().
  Ticket ask(LoopRequest request);
  // Moves the request to the front, and waits for its answer. The answer is empty if the request is cancelled
  // or `gives_up` returns true. `gives_up` is called at first and after wake(), and must not use the queue.
  LoopAnswer wait(Ticket ticket, const std::function<bool()>& gives_up = {});
  // Waits likewise, but leaves the answer for wait(). Returns the samples that an update reports, or 0.
  // Returns nothing for any other answer.
  std::optional<std::int64_t> samples_of(Ticket ticket, const std::function<bool()>& gives_up);
  void call_off(Ticket ticket);
  // Makes pop() throw `failure` once the queued requests are gone.
  void fail(std::exception_ptr failure);

  // Called by the loop: returns the next request, or GOSSAMER_IDLE at the deadline.
  LoopRequest pop(LoopRole::Clock::time_point deadline);
  // Hands an answer to wait(). It is ignored if the request is cancelled.
  void answer(Ticket ticket, LoopAnswer answer);
  bool is_called_off(Ticket ticket) const;
  // Cancels all open and later requests from ask().
  void call_off();
  void wake();
  // Returns a file descriptor that is readable while pop() would not wait.
  int descriptor() const noexcept { return descriptor_; }

 private:
  // Requests grouped by round, learning rate and the model's checksum.
  using Batches = std::map<std::tuple<Round, double, std::uint64_t>, std::vector<LoopRequest>>;

  void release_batch_of(Ticket ticket);
  // Returns the request's answer or null, and the held lock of mutex_.
  std::pair<LoopAnswer*, std::unique_lock<std::mutex>> await(Ticket ticket,
                                                             const std::function<bool()>& gives_up);
  bool has_request_or_failure() const { return !notices_.empty() || !questions_.empty() || failure_; }
  // These three are given the held lock of mutex_, and release it.
  void release_batch(Batches::iterator batch, std::unique_lock<std::mutex> lock);
  void signal_readiness(std::unique_lock<std::mutex> lock);
  void withdraw(Ticket ticket, std::unique_lock<std::mutex> lock);

  mutable std::mutex mutex_;
  std::condition_variable requested_, answered_;
  std::deque<LoopRequest> notices_, questions_;
  std::optional<Batching> batching_;
  // Incomplete batches. Only the run's thread releases them, so they do not depend on the loop's speed.
  Batches unfilled_;
  std::map<Ticket, std::optional<LoopAnswer>> open_;
  std::exception_ptr failure_;
  std::string folder_;
  Ticket tickets_ = 0;
  Ticket awaited_ = 0;  // the request in wait(); other answers wake no thread
  bool is_called_off_ = false;
  bool is_readable_ = false;
  int descriptor_;
};

}  // namespace gossamer
