#include "comms/zmq/zmq_transport.h"

#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cmath>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <exception>
#include <functional>
#include <mutex>
#include <system_error>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "comms/bell.h"
#include "comms/codec.h"
#include "comms/payloads/long_payloads.h"
#include "comms/zmq/zmq_outbox.h"
#include "comms/zmq/zmq_session.h"
#include "comms/zmq/zmq_wire.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/system/processors.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// How often a frame is offered again to a peer whose queue inside libzmq is full: a ROUTER does not say when
// it has room again.
constexpr std::chrono::milliseconds kRetryInterval{2};
// Then writing gets its turn.
constexpr int kReadsPerTurn = 64;

// One line for all that began before `since`. Returns whether there are any.
bool log_transfers(const char* verb, std::vector<Transfer> all, Transport::Clock::time_point since) {
  std::erase_if(all, [&](const Transfer& one) { return one.began > since; });
  if (all.empty()) return false;
  std::uint64_t done = 0, bytes = 0;
  for (const Transfer& one : all) done += one.done, bytes += one.bytes;
  log_info(verb + std::to_string(100 * done / bytes) + "% of " +
           shortest(std::ceil(static_cast<double>(bytes) / 1e5) / 10) + " MB" +
           (all.size() > 1 ? " in " + std::to_string(all.size()) + " transfers" : ""));
  return true;
}

class ZmqTransport final : public Transport {
 public:
  using MakeWire = std::function<std::unique_ptr<Wire>(zmq::context_t&)>;

  template <class Settings>
  ZmqTransport(const Settings& settings, int io_threads, const MakeWire& make_wire)
      : limits_(settings.limits),
        arrivals_(settings.arrivals),
        context_(io_threads),
        wire_(make_wire(context_)),
        self_(wire_->self()),
        endpoint_(wire_->endpoint()),
        incoming_(limits_.incoming_bytes, settings.place) {
    if (!is_server()) connected_.emplace(0, Clock::now());
    // Signals belong to the program's own threads.
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    thread_ = std::jthread([this] { run(); });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  ~ZmqTransport() override {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    bell_.ring();
    thread_.join();
  }

  Rank self() const noexcept override { return self_; }
  std::string endpoint() const override { return endpoint_; }

  Result<Message> receive(Clock::time_point deadline) override {
    std::unique_lock lock(mutex_);
    arrived_.wait_until(lock, deadline, [this] { return !inbox_.empty() || failure_; });
    count_control(std::exchange(own_bytes_, 0));
    if (inbox_.empty()) {
      if (failure_) std::rethrow_exception(failure_);
      if (has_progressed_.exchange(false))
        return Fault{FaultKind::timeout, "a payload is in transit", -1, FailureCode::in_transit};
      if (obstacle_.empty()) return Fault{FaultKind::timeout, "nothing arrived"};
      return Fault{FaultKind::timeout, obstacle_, -1, FailureCode::no_link};
    }
    const bool was_full = inbox_full();
    Result<Message> next = std::move(inbox_.front());
    inbox_.pop_front();
    if (next) inbox_bytes_ -= next.value().frame.wire_bytes();
    if (was_full && !inbox_full()) bell_.ring();
    return next;
  }

  Clock::time_point last_heard() const noexcept override {
    return Clock::time_point(Clock::duration(last_heard_.load(std::memory_order_relaxed)));
  }

  bool has_heard(Rank peer, Clock::time_point since) const override {
    const std::lock_guard lock(mutex_);
    const auto heard = connected_.find(peer);
    return heard != connected_.end() && heard->second > since;
  }

  // A chunk has as long to leave as it has to arrive, unless its receiver hangs.
  bool is_sending() const override {
    constexpr std::chrono::seconds kLongestSilence{10};
    if (last_heard() < Clock::now() - kLongestSilence) return false;
    const bool has_limit = limits_.crawl_timeout.count() > 0;
    return departures_->has_advanced(has_limit
                                         ? Clock::now() - limits_.heartbeat_timeout - limits_.crawl_timeout
                                         : Clock::time_point{});
  }

  void disconnect(Rank peer) override {
    {
      const std::lock_guard lock(mutex_);
      unwanted_.insert(peer);
    }
    bell_.ring();
  }

  Result<std::monostate> flush(Clock::time_point deadline) override {
    if (departures_->wait(deadline)) return std::monostate{};
    return Fault{FaultKind::timeout, "frames are still waiting to leave"};
  }

 private:
  bool is_server() const noexcept { return self_ == 0; }

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    {
      const std::lock_guard lock(mutex_);
      if (failure_) std::rethrow_exception(failure_);
      if (to == self_) {
        deliver(Message{self_, frame});
        return std::monostate{};
      }
      if (!connected_.contains(to)) {
        return Fault{FaultKind::disconnected, "rank " + std::to_string(to) + " is not connected", to};
      }
      if (queued_[to] >= limits_.queue_frames) {
        return Fault{FaultKind::timeout, "rank " + std::to_string(to) + ": its queue is full", to};
      }
      ++queued_[to];
      const std::size_t followed = frame.payload.size() > kMaxTextBytes ? frame.payload.size() : 0;
      outbox_.push_back({to, frame, std::make_shared<const Departure>(departures_, followed)});
    }
    bell_.ring();
    return std::monostate{};
  }

  // Callers of the next three hold mutex_.
  bool inbox_full() const noexcept {
    return inbox_.size() >= limits_.queue_frames || inbox_bytes_ >= limits_.queue_bytes;
  }

  void deliver(Result<Message> item) {
    if (item) inbox_bytes_ += item.value().frame.wire_bytes();
    inbox_.push_back(std::move(item));
    tell_receiver();
  }

  void tell_receiver() {
    arrived_.notify_one();
    if (arrivals_) arrivals_->note();
  }

  // Everything below runs on the I/O thread.
  void run() noexcept {
    try {
      while (step()) {
      }
    } catch (const zmq::error_t& error) {
      fail(std::make_exception_ptr(TransportError(std::string("ZeroMQ: ") + error.what())));
    } catch (...) {
      fail(std::current_exception());
    }
  }

  void fail(std::exception_ptr failure) {
    const std::lock_guard lock(mutex_);
    failure_ = std::move(failure);
    tell_receiver();
  }

  // Writes what can be written, reads what can be read, waits for more of either. False at the end.
  bool step() {
    bell_.clear();
    std::deque<Outgoing> fresh;
    std::unordered_set<Rank> unwanted;
    bool stopping = false;
    {
      const std::lock_guard lock(mutex_);
      own_bytes_ += wire_->take_own_bytes();
      obstacle_ = wire_->obstacle();
      fresh.swap(outbox_);
      unwanted.swap(unwanted_);
      stopping = stopping_;
    }
    for (const Rank peer : unwanted) wire_->end(peer);
    for (Outgoing& outgoing : fresh) leaving_.add(std::move(outgoing));
    keep_alive();
    log_progress();
    const bool all_written = write_waiting();
    if (stopping) return false;
    const bool room = read_some();
    watch(room);
    if (!std::exchange(has_more_to_write_, false)) wait(room, all_written);
    return true;
  }

  void watch(bool reading) {
    TcpWatch& watch = wire_->watch();
    if (const Clock::time_point now = Clock::now(); now >= next_look_) {
      // Links with spaced heartbeats are many, and are looked at less often too.
      const auto interval =
          std::max(watch.interval(), std::min(limits_.heartbeat_interval, limits_.heartbeat_timeout) / 10);
      next_look_ = now + interval;
      watch.look(reading);
      if (reading) end_crawlers(interval);
    }
    last_heard_.store(watch.last_heard().time_since_epoch().count(), std::memory_order_relaxed);
  }

  // Heartbeats keep a connection alive while its payload stands still. A client that was only paused has the
  // whole heartbeat_timeout.
  void end_crawlers(Clock::duration passed) {
    if (!is_server() || limits_.crawl_timeout.count() == 0) return;
    for (const Rank peer : incoming_.overdue(passed, limits_.heartbeat_timeout + limits_.crawl_timeout)) {
      log_warning("ended a connection: its update arrives too slowly (server.crawl_timeout_s)");
      wire_->end(peer);
    }
  }

  // A peer that has frames of its own waiting hears from us by those.
  void keep_alive() {
    if (Clock::now() < next_keep_alive_) return;
    next_keep_alive_ = Clock::now() + limits_.heartbeat_interval;
    const Frame heartbeat = encode_signal(FrameType::heartbeat, 0, 0);
    const std::lock_guard lock(mutex_);
    for (const auto& [rank, heard] : connected_) {
      if (queued_[rank] == 0 || leaving_.needs_heartbeat(rank)) say_between(rank, heartbeat);
    }
    incoming_.forget_old(Clock::now());
  }

  void log_progress() {
    const Clock::time_point now = Clock::now(), since = now - limits_.progress_interval;
    if (now < next_progress_) return;
    const bool sends = log_transfers("sent ", departures_->transfers(), since);
    const bool receives = log_transfers("received ", incoming_.transfers(), since);
    next_progress_ = now + limits_.progress_interval / (sends || receives ? 1 : 10);
  }

  // Holds mutex_.
  void say_between(Rank to, const Frame& frame) {
    own_bytes_ += frame.wire_bytes();
    leaving_.add_between({to, frame, std::make_shared<const Departure>(departures_)});
  }

  bool write_waiting() {
    return leaving_.write(*wire_, [this](Rank rank, std::size_t frames, bool gone) {
      if (gone) gone_.insert(rank);
      const std::lock_guard lock(mutex_);
      if (const auto queued = queued_.find(rank); queued != queued_.end()) queued->second -= frames;
    });
  }

  // False where the inbox has no room for more. Stops now and then so that writing gets its turn.
  bool read_some() {
    const Sink sink = [this](Result<Message> item) { sort(std::move(item)); };
    wire_->note_events();
    for (int count = 0; count < kReadsPerTurn; ++count) {
      {
        const std::lock_guard lock(mutex_);
        if (inbox_full()) return false;
      }
      if (!wire_->read(sink)) {
        report_losses(sink);
        break;
      }
    }
    return true;
  }

  void report_losses(const Sink& sink) {
    wire_->report_losses(sink);
    for (const Rank rank : std::exchange(gone_, {})) {
      sink(Fault{FaultKind::disconnected, "rank " + std::to_string(rank) + " is not there any more", rank});
    }
  }

  // A server asks for megabytes at a time. Its heartbeats count meanwhile, since it ends an upload that stalls.
  bool is_progress(const FrameHeader& header) const {
    return header.type == FrameType::chunk || header.type == FrameType::want || is_long(header) ||
           (header.type == FrameType::heartbeat && departures_->has_advanced(Clock::time_point{}));
  }

  // Parts of long payloads are for this transport alone.
  void sort(Result<Message> item) {
    if (!is_server() && item && is_progress(item.value().frame.header)) has_progressed_ = true;
    if (!item) {
      const Fault& fault = item.fault();
      if (fault.kind == FaultKind::disconnected) incoming_.lose(fault.peer, Clock::now());
      accept(std::move(item));
    } else if (const FrameHeader& header = item.value().frame.header; header.type == FrameType::want) {
      const Rank from = item.value().from;
      if (!leaving_.hear(from, header)) refuse(malformed("it asks for what is not being sent"), from);
      has_more_to_write_ = true;
      note_heard(from);
    } else if (header.type == FrameType::chunk || is_long(header)) {
      take_part(std::move(item).value());
    } else {
      accept(std::move(item));
    }
    const auto wants = incoming_.wants();
    if (wants.empty()) return;
    has_more_to_write_ = true;
    const std::lock_guard lock(mutex_);
    for (const auto& [peer, want] : wants) say_between(peer, want);
  }

  void take_part(Message message) {
    const Rank from = message.from;
    note_heard(from);
    if (message.frame.header.type != FrameType::chunk) {
      if (auto fault = incoming_.begin(from, std::move(message.frame), Clock::now()))
        refuse(std::move(*fault), from);
      return;
    }
    auto whole = incoming_.add(from, message.frame);
    if (!whole) {
      refuse(whole.fault(), from);
    } else if (whole.value()) {
      accept(Message{from, *std::move(whole).value()});
    }
  }

  // One that waits for an answer which will not come.
  void refuse(Fault fault, Rank from) {
    fault.peer = from;
    wire_->end(from);
    accept(std::move(fault));
  }

  void note_heard(Rank from) {
    const std::lock_guard lock(mutex_);
    connected_[from] = Clock::now();
    gone_.erase(from);
  }

  void accept(Result<Message> item) {
    const std::lock_guard lock(mutex_);
    if (item) {
      const Frame& frame = item.value().frame;
      connected_[item.value().from] = Clock::now();
      gone_.erase(item.value().from);
      // Its client is there; nobody need know more. Clients pass theirs on, for those that wait for a word.
      if (is_server() && frame.header.type == FrameType::heartbeat) {
        own_bytes_ += frame.wire_bytes();
        return;
      }
    } else if (item.fault().kind == FaultKind::disconnected) {
      const Rank peer = item.fault().peer;
      leaving_.drop(peer);
      std::erase_if(outbox_, [&](const Outgoing& outgoing) { return outgoing.to == peer; });
      queued_.erase(peer);
      // A client's connection comes back by itself; a server waits for the client to speak again.
      if (is_server() && connected_.erase(peer) == 0) return;
    }
    deliver(std::move(item));
  }

  void wait(bool room, bool all_written) {
    short events = room ? ZMQ_POLLIN : 0;
    const Clock::time_point next = std::min({next_keep_alive_, next_look_, wire_->next_due()});
    auto patience = std::max(std::chrono::ceil<std::chrono::milliseconds>(next - Clock::now()),
                             std::chrono::milliseconds{0});
    if (!all_written) {
      if (wire_->tells_writable()) {
        events |= ZMQ_POLLOUT;
      } else {
        patience = std::min(patience, kRetryInterval);
      }
    }
    std::array<zmq::pollitem_t, 4> items{{{wire_->socket().handle(), 0, events, 0},
                                          {wire_->monitor().handle(), 0, ZMQ_POLLIN, 0},
                                          {nullptr, bell_.fd(), ZMQ_POLLIN, 0}}};
    std::size_t count = 3;
    if (zmq::socket_t* const door = wire_->door()) items[count++] = {door->handle(), 0, ZMQ_POLLIN, 0};
    try {
      zmq::poll(items.data(), count, patience);
    } catch (const zmq::error_t& error) {
      if (error.num() != EINTR) throw;
    }
  }

  const ZmqLimits limits_;
  const std::shared_ptr<Arrivals> arrivals_;
  const std::shared_ptr<Departures> departures_ = std::make_shared<Departures>();
  Bell bell_;
  zmq::context_t context_;
  std::unique_ptr<Wire> wire_;  // the I/O thread's, while that runs
  const Rank self_;
  const std::string endpoint_;

  std::atomic<Clock::rep> last_heard_{0};
  std::atomic<bool> has_progressed_{false};
  mutable std::mutex mutex_;  // guards what both threads use: up to failure_
  std::condition_variable arrived_;
  std::deque<Outgoing> outbox_;
  std::unordered_set<Rank> unwanted_;  // connections to be ended
  std::deque<Result<Message>> inbox_;
  std::uint64_t inbox_bytes_ = 0;
  std::unordered_map<Rank, Clock::time_point> connected_;  // when each last spoke
  std::unordered_map<Rank, std::size_t> queued_;           // frames in outbox_ and waiting_
  std::uint64_t own_bytes_ = 0;
  std::string obstacle_;
  bool stopping_ = false;
  std::exception_ptr failure_;

  // The I/O thread's own: taken from outbox_ but not yet written; on its way in; found missing when written to.
  ZmqOutbox leaving_;
  IncomingPayloads incoming_;
  bool has_more_to_write_ = false;
  std::unordered_set<Rank> gone_;
  Clock::time_point next_keep_alive_ = Clock::now() + limits_.heartbeat_interval;
  Clock::time_point next_look_{}, next_progress_{};
  std::jthread thread_;  // last, so that it sees all the others
};

}  // namespace

std::unique_ptr<Transport> make_zmq_server(const ZmqServerSettings& settings) {
  // libzmq runs a connection's cipher on the thread that serves it.
  constexpr int kMostCipherThreads = 8;
  const int threads = settings.keys ? std::min(static_cast<int>(usable_threads()), kMostCipherThreads) : 1;
  return std::make_unique<ZmqTransport>(settings, threads, [&](zmq::context_t& context) {
    return with_sessions(make_router_wire(context, settings), settings.limits, settings.keys.has_value());
  });
}

std::unique_ptr<Transport> make_zmq_client(const ZmqClientSettings& settings) {
  return std::make_unique<ZmqTransport>(settings, 1, [&](zmq::context_t& context) {
    auto wire = make_dealer_wire(context, settings);
    if (settings.limits.resume_timeout.count() == 0) return wire;
    return with_sessions(std::move(wire), settings.limits, settings.keys.has_value());
  });
}

}  // namespace gossamer
