#include "peers/data_parallel/peer_thread.h"

#include <algorithm>
#include <utility>

#include "core/overloaded.h"
#include "peers/data_parallel/helper_threads.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kIdlePollInterval{20};

}  // namespace

template <class Change>
void PeerThread::update_orders(Change make) {
  {
    const std::lock_guard lock(mutex_);
    make();
  }
  changed_.notify_all();
}

PeerThread::PeerThread(const Options& options, const PeerSums::Layouts& layouts, PeerSums::Settings settings)
    : helpers_(static_cast<std::size_t>(std::max<std::int64_t>(options.integer("run.threads") - 1, 0))),
      sums_(options, layouts, std::move(settings),
            {[this] { return request_state(); }, [this] { return keeps_running(); }}) {}

PeerThread::~PeerThread() {
  update_orders([&] { leaves_ = closes_ = true; });
  if (thread_.joinable()) thread_.join();
}

PeerThread::News PeerThread::next(PeerSums::Clock::time_point deadline) {
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
  std::unique_lock lock(mutex_);
  sums_.set_loop_blocked(true);
  if (changed_.wait_until(lock, deadline, [&] { return news_.index() > 0 || error_; }))
    sums_.set_loop_blocked(false);
  if (news_.index() == 0 && error_) std::rethrow_exception(error_);  // pending news goes before the error
  if (std::holds_alternative<ElasticAllReduce::Adopted>(news_)) orders_ = {};
  return std::exchange(news_, {});
}

void PeerThread::add(PeerSums::Input input) {
  update_orders([&] { orders_.inputs.push_back(std::move(input)); });
}

void PeerThread::end_step(std::string terms) {
  update_orders([&] { orders_.terms = std::move(terms); });
}

void PeerThread::drop_state() {
  update_orders([&] { orders_.drops_state = true; });
}

void PeerThread::give(FloatBuffer state) {
  update_orders([&] { state_ = std::move(state); });
}

void PeerThread::leave() {
  update_orders([&] {
    if (!std::exchange(leaves_, true)) news_ = {};
  });
}

void PeerThread::run() noexcept {
  std::string reason = "its loop has ended";
  std::exception_ptr error;
  try {
    run_all_reduces();
  } catch (const Interrupted&) {
  } catch (const std::exception& thrown) {
    reason = thrown.what();
    error = std::current_exception();
  }
  try {
    sums_.leave(reason);
  } catch (const std::exception&) {
    // Ignore the error: the rendezvous also learns of the departure from the closed connection.
  }
  std::unique_lock lock(mutex_);
  error_ = error;
  while (!error && !closes_ && sums_.hosts_other_peers()) changed_.wait_for(lock, kIdlePollInterval);
  if (!error) news_ = Left{};
  changed_.notify_all();
}

void PeerThread::run_all_reduces() {
  const HelperThreads helpers(helpers_);
  for (bool is_awaited = true; keeps_running();) {
    is_awaited |= take_orders(!is_awaited || sums_.waits_for_input());
    if (!is_awaited) {
      sums_.handle_arrived_frames();
      continue;
    }
    ElasticAllReduce::Outcome outcome = sums_.advance();
    is_awaited = outcome.index() == 0 && !sums_.is_at_rest();
    if (!is_awaited) {
      post_news(std::visit(Overloaded{[](std::monostate) { return News{Joined{}}; },
                                      [](auto& one) { return News{std::move(one)}; }},
                           outcome));
    }
  }
}

// Passes the loop's queued requests to sums_. Returns whether there were any.
bool PeerThread::take_orders(bool may_sleep) {
  std::unique_lock lock(mutex_);
  const auto has_orders = [&] { return !orders_.empty() && news_.index() == 0; };
  if (may_sleep) changed_.wait_for(lock, kIdlePollInterval, [&] { return has_orders() || leaves_; });
  if (!has_orders()) return false;
  Orders orders = std::exchange(orders_, {});
  if (orders.drops_state) sums_.drop_state();
  for (PeerSums::Input& input : orders.inputs) sums_.add(std::move(input));
  if (orders.terms) sums_.end_step(std::move(*orders.terms));
  return true;
}

FloatBuffer PeerThread::request_state() {
  post_news(Asked{});
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return state_ || leaves_; });
  if (!state_) throw Interrupted{};
  return *std::exchange(state_, std::nullopt);
}

void PeerThread::post_news(News news) {
  update_orders([&] {
    if (!leaves_) news_ = std::move(news);
  });
}

bool PeerThread::keeps_running() {
  const std::lock_guard lock(mutex_);
  return !leaves_;
}

}  // namespace gossamer
