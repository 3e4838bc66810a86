#include "peers/data_parallel/peer_thread.h"

#include <utility>

#include "core/overloaded.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kIdleLook{20};

}  // namespace

template <class Change>
void PeerThread::change(Change make) {
  {
    const std::lock_guard lock(mutex_);
    make();
  }
  changed_.notify_all();
}

PeerThread::PeerThread(const Options& options, const ParameterLayout& layout, PeerSums::Settings settings)
    : sums_(options, layout, std::move(settings), {[this] { return ask(); }, [this] { return goes_on(); }}) {}

PeerThread::~PeerThread() {
  change([&] { leaves_ = closes_ = true; });
  if (thread_.joinable()) thread_.join();
}

PeerThread::News PeerThread::next(PeerSums::Clock::time_point deadline) {
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
  std::unique_lock lock(mutex_);
  changed_.wait_until(lock, deadline, [&] { return news_.index() > 0 || error_; });
  if (news_.index() == 0 && error_) std::rethrow_exception(error_);  // a sum that counts comes first
  return std::exchange(news_, {});
}

void PeerThread::start(PeerSums::Input input) {
  change([&] { input_ = std::move(input); });
}

void PeerThread::give(FloatBuffer state) {
  change([&] { state_ = std::move(state); });
}

void PeerThread::leave() {
  change([&] {
    if (!std::exchange(leaves_, true)) news_ = {};
  });
}

void PeerThread::run() noexcept {
  std::string reason = "its loop has ended";
  std::exception_ptr error;
  try {
    take_part();
  } catch (const Interrupted&) {
  } catch (const std::exception& thrown) {
    reason = thrown.what();
    error = std::current_exception();
  }
  try {
    sums_.leave(reason);
  } catch (const std::exception&) {
    // The end of its connection tells the meeting point too.
  }
  std::unique_lock lock(mutex_);
  error_ = error;
  while (!error && !closes_ && sums_.hosts_others()) changed_.wait_for(lock, kIdleLook);
  if (!error) news_ = Left{};
  changed_.notify_all();
}

void PeerThread::take_part() {
  for (bool is_awaited = true; goes_on();) {
    if (is_awaited) {
      ElasticAllReduce::Outcome outcome = sums_.advance();
      is_awaited = outcome.index() == 0 && !sums_.is_at_rest();
      if (!is_awaited) {
        post(std::visit(Overloaded{[](std::monostate) { return News{Joined{}}; },
                                   [](auto& one) { return News{std::move(one)}; }},
                        outcome));
      }
      continue;
    }
    sums_.listen();
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kIdleLook, [&] { return input_ || leaves_; });
    is_awaited = input_.has_value();
    if (is_awaited) sums_.start(*std::exchange(input_, std::nullopt));
  }
}

FloatBuffer PeerThread::ask() {
  post(Asked{});
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return state_ || leaves_; });
  if (!state_) throw Interrupted{};
  return *std::exchange(state_, std::nullopt);
}

void PeerThread::post(News news) {
  change([&] {
    if (!leaves_) news_ = std::move(news);
  });
}

bool PeerThread::goes_on() {
  const std::lock_guard lock(mutex_);
  return !leaves_;
}

}  // namespace gossamer
