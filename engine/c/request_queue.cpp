#include "engine/c/request_queue.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"

namespace gossamer {

RequestQueue::RequestQueue() : descriptor_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (descriptor_ < 0)
    throw RunError("no file descriptor for the loop's requests: " + std::generic_category().message(errno));
}

RequestQueue::~RequestQueue() { ::close(descriptor_); }

void RequestQueue::push_notice(LoopRequest request) {
  std::unique_lock lock(mutex_);
  notices_.push_back(std::move(request));
  signal_readiness(std::move(lock));
}

void RequestQueue::attach_run_folder(std::string folder) {
  const std::scoped_lock lock(mutex_);
  folder_ = std::move(folder);
}

RequestQueue::Ticket RequestQueue::ask(LoopRequest request) {
  if (batching_ && request.client >= 0)
    request.model_checksum = checksum_of(std::as_bytes(request.model.values)) | 1U;  // never 0 (none)
  std::unique_lock lock(mutex_);
  const Ticket ticket = request.ticket = ++tickets_;
  if (is_called_off_) return ticket;
  open_.try_emplace(ticket);
  if (batching_ && batching_->size > 0 && request.task == GOSSAMER_TRAIN) {
    const auto batch =
        unfilled_.try_emplace({request.round, request.learning_rate, request.model_checksum}).first;
    batch->second.push_back(std::move(request));
    if (batch->second.size() == batching_->size) release_batch(batch, std::move(lock));
    return ticket;
  }
  questions_.push_back(std::move(request));
  signal_readiness(std::move(lock));
  return ticket;
}

void RequestQueue::release_batch(Batches::iterator batch, std::unique_lock<std::mutex> lock) {
  const Ticket id = batch->second.front().ticket;
  for (LoopRequest& request : batch->second) questions_.emplace_back(std::move(request)).batch = id;
  unfilled_.erase(batch);
  signal_readiness(std::move(lock));
}

void RequestQueue::release_batch_of(Ticket ticket) {
  std::unique_lock lock(mutex_);
  const auto batch = std::ranges::find_if(unfilled_, [&](const auto& entry) {
    return std::ranges::binary_search(entry.second, ticket, {}, &LoopRequest::ticket);
  });
  if (batch != unfilled_.end()) release_batch(batch, std::move(lock));
}

std::pair<LoopAnswer*, std::unique_lock<std::mutex>> RequestQueue::await(
    Ticket ticket, const std::function<bool()>& gives_up) {
  release_batch_of(ticket);
  std::unique_lock lock(mutex_);
  if (const auto queued = std::ranges::find(questions_, ticket, &LoopRequest::ticket);
      queued != questions_.end())
    std::rotate(questions_.begin(), queued, std::next(queued));
  awaited_ = ticket;
  LoopAnswer* answer = nullptr;
  answered_.wait(lock, [&] {
    const auto open = open_.find(ticket);
    if (open == open_.end()) return true;
    if (open->second) answer = &*open->second;
    return open->second.has_value() || (gives_up && gives_up());
  });
  return {answer, std::move(lock)};
}

LoopAnswer RequestQueue::wait(Ticket ticket, const std::function<bool()>& gives_up) {
  auto [given, lock] = await(ticket, gives_up);
  LoopAnswer answer = given != nullptr ? std::move(*given) : LoopAnswer();
  withdraw(ticket, std::move(lock));
  return answer;
}

std::optional<std::int64_t> RequestQueue::samples_of(Ticket ticket, const std::function<bool()>& gives_up) {
  const auto [answer, lock] = await(ticket, gives_up);
  const Update* const update = answer != nullptr ? std::get_if<Update>(&answer->content) : nullptr;
  if (update == nullptr) return std::nullopt;
  return answer->has_samples ? update->info.samples : 0;
}

void RequestQueue::call_off(Ticket ticket) { withdraw(ticket, std::unique_lock(mutex_)); }

void RequestQueue::fail(std::exception_ptr failure) {
  std::unique_lock lock(mutex_);
  failure_ = std::move(failure);
  signal_readiness(std::move(lock));
}

LoopRequest RequestQueue::pop(LoopRole::Clock::time_point deadline) {
  std::unique_lock lock(mutex_);
  if (!requested_.wait_until(lock, deadline, [&] { return has_request_or_failure(); })) return {};
  std::deque<LoopRequest>& first = notices_.empty() ? questions_ : notices_;
  if (first.empty()) std::rethrow_exception(failure_);
  LoopRequest request = std::move(first.front());
  first.pop_front();
  if (!folder_.empty()) request.folder = std::exchange(folder_, {});
  signal_readiness(std::move(lock));
  return request;
}

void RequestQueue::answer(Ticket ticket, LoopAnswer answer) {
  std::unique_lock lock(mutex_);
  const auto open = open_.find(ticket);
  if (open == open_.end()) return;
  open->second = std::move(answer);
  if (ticket != awaited_) return;
  lock.unlock();
  answered_.notify_all();
}

bool RequestQueue::is_called_off(Ticket ticket) const {
  const std::scoped_lock lock(mutex_);
  return !open_.contains(ticket);
}

void RequestQueue::call_off() {
  std::unique_lock lock(mutex_);
  is_called_off_ = true;
  std::erase_if(open_, [](const auto& open) { return !open.second; });
  questions_.clear();
  unfilled_.clear();
  answered_.notify_all();
  signal_readiness(std::move(lock));
}

void RequestQueue::wake() {
  const std::scoped_lock lock(mutex_);
  answered_.notify_all();
}

void RequestQueue::withdraw(Ticket ticket, std::unique_lock<std::mutex> lock) {
  open_.erase(ticket);
  const auto has_ticket = [&](const LoopRequest& request) { return request.ticket == ticket; };
  std::erase_if(questions_, has_ticket);
  for (auto& batch : unfilled_) std::erase_if(batch.second, has_ticket);
  std::erase_if(unfilled_, [](const auto& batch) { return batch.second.empty(); });
  signal_readiness(std::move(lock));
}

// Makes the descriptor reflect the queue. Only a change between empty and filled costs system calls.
void RequestQueue::signal_readiness(std::unique_lock<std::mutex> lock) {
  if (has_request_or_failure() == is_readable_) return;
  is_readable_ = !is_readable_;
  if (!is_readable_) {
    eventfd_t count = 0;
    ::eventfd_read(descriptor_, &count);
    return;
  }
  ::eventfd_write(descriptor_, 1);
  lock.unlock();
  requested_.notify_all();
}

}  // namespace gossamer
