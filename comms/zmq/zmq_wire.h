#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>
#include <zmq.hpp>

#include "comms/liveness/tcp_watch.h"
#include "comms/payloads/long_payloads.h"
#include "comms/zmq/zmq_transport.h"

// The two ends of a ZeroMQ connection as the transport's I/O thread sees them. Used by the files
// zmq_*.cpp only.
namespace gossamer {

// How many frames were accepted by send() and have not left this process.
class Departures {
 public:
  void add() {
    const std::lock_guard lock(mutex_);
    ++waiting_;
  }
  void remove() {
    const std::lock_guard lock(mutex_);
    if (--waiting_ == 0) none_.notify_all();
  }
  bool wait(Transport::Clock::time_point deadline) {
    std::unique_lock lock(mutex_);
    return none_.wait_until(lock, deadline, [this] { return waiting_ == 0; });
  }
  // The payloads of the frames that wait, as far as their receivers have confirmed them.
  std::vector<Transfer> transfers() {
    const std::lock_guard lock(mutex_);
    std::vector<Transfer> all;
    all.reserve(transfers_.size());
    for (const auto& entry : transfers_) all.push_back(entry.second);
    return all;
  }
  // Whether there are any, and one has begun or advanced since then.
  bool has_advanced(Transport::Clock::time_point since) {
    const std::lock_guard lock(mutex_);
    return !transfers_.empty() && advanced_ > since;
  }

 private:
  friend class Departure;
  std::mutex mutex_;
  std::map<const void*, Transfer> transfers_;
  Transport::Clock::time_point advanced_;
  std::condition_variable none_;
  std::size_t waiting_ = 0;
};

// Held by everything that still needs the frame; the last holder lets it go.
class Departure {
 public:
  // `bytes`: of a payload whose progress is followed.
  explicit Departure(std::shared_ptr<Departures> all, std::uint64_t bytes = 0)
      : all_(std::move(all)), is_followed_(bytes > 0) {
    all_->add();
    if (!is_followed_) return;
    const std::lock_guard lock(all_->mutex_);
    all_->advanced_ = Transport::Clock::now();
    all_->transfers_[this] = {0, bytes, all_->advanced_};
  }
  ~Departure() {
    if (is_followed_) {
      const std::lock_guard lock(all_->mutex_);
      all_->transfers_.erase(this);
    }
    all_->remove();
  }
  Departure(const Departure&) = delete;
  Departure& operator=(const Departure&) = delete;

  // The receiver has this part of the frame.
  void confirm(const Frame& part) const {
    if (!is_followed_) return;
    const std::lock_guard lock(all_->mutex_);
    all_->advanced_ = Transport::Clock::now();
    all_->transfers_[this].done =
        (part.header.type == FrameType::chunk ? part.header.sequence : 0) + part.payload.size();
  }

 private:
  std::shared_ptr<Departures> all_;
  bool is_followed_;
};

struct Outgoing {
  Rank to = 0;
  Frame frame;
  std::shared_ptr<const Departure> departure;
};

using Sink = std::function<void(Result<Message>)>;

enum class Sent { yes, blocked, gone };

// One end's socket. Made on the caller's thread, then used by the I/O thread only. All calls return at once.
class Wire {
 public:
  virtual ~Wire() = default;

  virtual Rank self() const noexcept = 0;
  virtual std::string endpoint() const = 0;
  virtual Sent write(const Outgoing& outgoing) = 0;
  // Ends the connection with this peer, which is then lost.
  virtual void end(Rank peer) = 0;
  // Hands the next message, or the reason why it was dropped, to the sink. False where none waits.
  virtual bool read(const Sink& sink) = 0;
  // Connections come and go: note_events() learns of it, report_losses() says so, once everything that those
  // peers had sent before has been read.
  virtual void note_events() = 0;
  virtual void report_losses(const Sink& sink) = 0;
  // Ends the connections of peers that have been silent for too long. To be called at watch().interval();
  // `reading`: whether read() has been called lately, for as long as there was something.
  virtual TcpWatch& watch() noexcept = 0;
  virtual zmq::socket_t& socket() noexcept = 0;
  virtual zmq::socket_t& monitor() noexcept = 0;
  // Readable while clients wait to be admitted, which note_events() does; null without keys.
  virtual zmq::socket_t* door() noexcept { return nullptr; }
  // Does the socket say when a blocked write may go on?
  virtual bool tells_writable() const noexcept = 0;
  // Bytes that libzmq has read from this peer's connection; 0 if the kernel does not tell.
  virtual std::uint64_t bytes_read(Rank /*peer*/) const { return 0; }
  // The reason that a loss of this peer would have.
  virtual std::string loss_of(Rank /*peer*/) const { return "a connection was lost"; }
  // Why a client cannot connect, with the remedy; empty if it can, or does not know yet.
  virtual std::string obstacle() const { return {}; }
  // While a loss is reported: whether watch() has ended the connection for passing a limit.
  virtual bool has_timed_out(Rank /*peer*/) const { return false; }
  // Bytes that the wire has sent and received for itself since the last call.
  virtual std::uint64_t take_own_bytes() noexcept { return 0; }
  // The time at which note_events() has to be called even without an event.
  virtual Transport::Clock::time_point next_due() const noexcept {
    return Transport::Clock::time_point::max();
  }
};

// Throw as make_zmq_server() and make_zmq_client() say.
std::unique_ptr<Wire> make_router_wire(zmq::context_t& context, const ZmqServerSettings& settings);
std::unique_ptr<Wire> make_dealer_wire(zmq::context_t& context, const ZmqClientSettings& settings);

}  // namespace gossamer
