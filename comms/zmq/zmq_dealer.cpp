#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_frames.h"
#include "comms/zmq/zmq_greeting.h"
#include "comms/zmq/zmq_route.h"
#include "comms/zmq/zmq_socket.h"
#include "comms/zmq/zmq_wire.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

// A client's wire, with a new socket per attempt to connect. After a protocol error libzmq does not
// reconnect, after a message that it cannot decrypt it may not even close the connection, and otherwise it
// would continue over a new connection before the session knows.
class DealerWire final : public Wire {
 public:
  using Clock = std::chrono::steady_clock;

  DealerWire(zmq::context_t& context, const ZmqClientSettings& settings)
      : context_(context),
        settings_(settings),
        route_(settings),
        watch_(settings.limits.heartbeat_timeout),
        endpoint_(route_.server()) {
    make_socket();
    if (!route_.has_host_name()) connect_if_due();
  }

  Rank self() const noexcept override { return 1; }
  std::string endpoint() const override { return endpoint_; }
  zmq::socket_t& socket() noexcept override { return socket_; }
  zmq::socket_t& monitor() noexcept override { return monitor_->socket(); }
  TcpWatch& watch() noexcept override { return watch_; }
  bool tells_writable() const noexcept override { return true; }
  Clock::time_point next_due() const noexcept override {
    return is_connecting_ ? Clock::time_point::max() : next_attempt_;
  }

  Sent write(const Outgoing& outgoing) override {
    if (broken_ || (socket_.get(zmq::sockopt::events) & ZMQ_POLLOUT) == 0) return Sent::blocked;
    connected_ = true;
    auto parts = parts_of(outgoing);
    for (std::size_t i = 0; i < parts.size(); ++i) {
      const auto last = i + 1 == parts.size() ? zmq::send_flags::none : zmq::send_flags::sndmore;
      if (!socket_.send(parts[i], last | zmq::send_flags::dontwait)) return Sent::blocked;
    }
    return Sent::yes;
  }

  // Marks the connection as broken even if there is none, so that a loss is always reported.
  void end(Rank) override { broken_ = connected_ = true; }

  std::uint64_t bytes_read(Rank) const override { return watch_.bytes_read(fd_); }
  std::string loss_of(Rank) const override { return "connection to " + endpoint_ + " was lost"; }

  std::string obstacle() const override {
    std::string all = last_failure_;
    for (const auto& [address, finding] : findings_) {
      if (!finding.cause.empty()) all += (all.empty() ? "" : "; ") + finding.cause;
    }
    return all;
  }

  bool read(const Sink& sink) override {
    zmq::message_t first;
    if (!socket_.recv(first, zmq::recv_flags::dontwait)) return false;
    watch_.heard(fd_);
    auto [frame, is_long] = receive_frame(socket_, std::move(first), settings_.limits.max_payload_bytes);
    if (!frame && is_long) watch_.end(fd_);
    if (frame) {
      sink(Message{0, std::move(frame).value()});
    } else {
      sink(Fault{FaultKind::malformed, "server: " + frame.fault().reason, 0});
    }
    return true;
  }

  void note_events() override {
    connect_if_due();
    while (const auto event = monitor_->next()) {
      if (event->kind == ZMQ_EVENT_CONNECTED) {
        watch_.remove(std::exchange(fd_, event->fd));
        watch_.add(fd_);
      } else if (event->kind == ZMQ_EVENT_CONNECT_RETRIED) {
        broken_ = true;
      } else if (event->kind == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) {
        connected_ = is_greeted_ = was_ever_greeted_ = true;
        back_off_ = settings_.reconnect_min;
        route_.prefer_address(address_);
        first_failure_.reset();
        last_failure_.clear();
        findings_.clear();
      } else {
        if (!route_has_failed() && event->kind != ZMQ_EVENT_DISCONNECTED && !connected_)
          handle_failed_handshake(*event);
        broken_ = true;
      }
    }
    if (is_connecting_ && !is_greeted_ && !route_.has_relay()) diagnose_connection();
  }

  void report_losses(const Sink& sink) override {
    if (!std::exchange(broken_, false)) return;
    watch_.remove(std::exchange(fd_, -1));
    socket_.set(zmq::sockopt::linger, 0);
    if (is_greeted_) down_since_ = Clock::now();
    if (!std::exchange(is_greeted_, false)) back_off();
    make_socket();
    connect_if_due();
    if (std::exchange(connected_, false)) sink(Fault{FaultKind::disconnected, loss_of(0), 0});
  }

 private:
  struct Diagnosis {
    std::string cause, logged;
    Clock::time_point next_probe;
  };

  void make_socket() {
    monitor_.reset();
    socket_ = zmq::socket_t(context_, zmq::socket_type::dealer);
    monitor_ = std::make_unique<ZmqMonitor>(
        context_, socket_,
        ZMQ_EVENT_CONNECTED | ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED |
            ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH |
            ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_CONNECT_RETRIED,
        sockets_++);
    apply_limits(socket_, settings_.limits, false, settings_.keys.has_value());
    // A longer queue, so that libzmq does not stall after each chunk. With a single peer it costs only 4 MiB.
    constexpr int kQueuedMessages = 16;
    socket_.set(zmq::sockopt::rcvhwm, kQueuedMessages);
    if (settings_.keys) use_keys(socket_, *settings_.keys);
    // The retry interval is long, but not off: libzmq reports a failed attempt only by a retry event.
    socket_.set(zmq::sockopt::reconnect_ivl, zmq_milliseconds(std::chrono::hours(24)));
    // Queue messages only on an established connection, and drop them with it.
    socket_.set(zmq::sockopt::immediate, true);
    is_connecting_ = false;
  }

  void connect_if_due() {
    if (is_connecting_ || Clock::now() < next_attempt_) return;
    const std::optional<ZmqAddress> address = route_.next_address();
    if (route_has_failed() && !address) return back_off();
    address_ = address.value_or(address_);
    if (!route_.has_relay()) last_failure_.clear();  // the host name has been resolved
    is_connecting_ = true;
    next_attempt_ = Clock::now() + settings_.reconnect_min;
    try {
      socket_.set(zmq::sockopt::ipv6, address_.ipv6);
      // Time out, so that an address that never answers does not block the host name's other addresses.
      if (route_.has_host_name()) socket_.set(zmq::sockopt::connect_timeout, 5'000);
      socket_.connect(address_.text);
    } catch (const zmq::error_t& error) {
      throw ConfigError("server.connect = " + settings_.connect + ": " + error.what() + "; " +
                        std::string(kZmqAddresses));
    }
  }

  void back_off() {
    next_attempt_ = Clock::now();
    if (route_.has_untried_address()) return;
    // Retry often while the server still keeps the session, so as to resume it before it expires.
    const auto kept = settings_.limits.heartbeat_timeout;
    const bool is_urgent = was_ever_greeted_ && next_attempt_ - down_since_ < kept;
    next_attempt_ += is_urgent ? std::min(back_off_, kept / 10) : back_off_;
    back_off_ = std::max(settings_.reconnect_min, std::min(2 * back_off_, settings_.reconnect_max));
  }

  // Probes why an attempt has failed or hangs, which libzmq does not tell. Clients often start before their
  // server, so the cause is logged only after a while.
  void diagnose_connection() {
    constexpr std::chrono::milliseconds kHiccup{250}, kHanging{1'000}, kBetweenProbes{10'000};
    const auto now = Clock::now();
    if (now < (broken_ ? down_since_ + kHiccup : next_attempt_ + kHanging)) return;
    Diagnosis& finding = findings_[address_.text];
    if (now >= finding.next_probe) {
      const std::optional<LinkFailure> failure = probe_for_link_failure(address_);
      finding.cause = failure ? failure->reason : "";
      finding.next_probe = now + kBetweenProbes;
      // Give up this address now: libzmq would wait half a minute for another program's greeting.
      if (failure && failure->step == LinkStep::server) broken_ = true;
    }
    if (finding.cause.empty() || now - down_since_ < settings_.limits.heartbeat_timeout) return;
    if (std::exchange(finding.logged, finding.cause) != finding.cause) warn_unreachable(finding.cause);
  }

  void warn_unreachable(const std::string& cause) const {
    log_warning("cannot reach " + settings_.name + " at " + endpoint_ + ", and trying again: " + cause);
  }

  // Returns whether the route failed. A lasting failure throws, unless the client was connected before.
  bool route_has_failed() {
    const std::optional<LinkFailure> failure = route_.take_failure();
    if (!failure) return false;
    if (failure->is_lasting && !was_ever_greeted_)
      throw ConfigError("server.connect = " + endpoint_ + ": " + failure->reason);
    if (std::exchange(last_failure_, failure->reason) != failure->reason) warn_unreachable(failure->reason);
    return true;
  }

  // Asks the server whether it uses keys, since libzmq's report of a mismatch may come from a flipped bit.
  // Returns nothing if no server answers, or if it was asked lately.
  std::optional<bool> probe_server_keys(const ZmqEvent& event) {
    constexpr std::chrono::seconds kPause{1};
    const auto now = Clock::now();
    if (!first_failure_) {
      first_failure_ = now;
      next_question_ = now + kPause;
    }
    const bool is_reported = event.kind == ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL &&
                             event.fd == ZMQ_PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH;
    if (!is_reported && now < next_question_) return std::nullopt;
    const std::optional<bool> has_keys = server_has_keys(context_, address_, kPause);
    next_question_ = Clock::now() + kPause;
    return has_keys;
  }

  void handle_failed_handshake(const ZmqEvent& event) {
    if (event.kind == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
      throw ConfigError(
          "refused by " + settings_.name + " at " + endpoint_ + ": this process's public key, " +
          curve_pair_of(settings_.keys->secret_key).public_key + ", is not in its security.clients");
    const std::optional<bool> has_keys = probe_server_keys(event);
    if (!has_keys) return;
    if (*has_keys != settings_.keys.has_value())
      throw ConfigError("server.connect = " + endpoint_ + ": " +
                        key_mismatch_message(settings_.keys.has_value()));
    constexpr std::chrono::seconds kTelling{3};
    if (!settings_.keys || warned_ || was_ever_greeted_) return;
    warned_ = Clock::now() - *first_failure_ > kTelling;
    if (warned_)
      log_warning("the server at " + endpoint_ +
                  " ended the connection in its handshake; is security.server_key its public key?");
  }

  zmq::context_t& context_;
  ZmqClientSettings settings_;
  ZmqRoute route_;      // outlives the socket, so that its relay delivers the last bytes
  ZmqAddress address_;  // the current attempt's address
  zmq::socket_t socket_;
  std::unique_ptr<ZmqMonitor> monitor_;
  TcpWatch watch_;
  std::string endpoint_;
  std::uint64_t sockets_ = 0;  // the number of sockets created so far
  Clock::time_point next_attempt_{};
  Clock::time_point next_question_{};
  Clock::time_point down_since_ = Clock::now();
  std::map<std::string, Diagnosis> findings_;  // by address, since the last handshake
  std::chrono::milliseconds back_off_ = settings_.reconnect_min;
  int fd_ = -1;
  bool is_connecting_ = false;
  bool connected_ = false;  // a loss must be reported to the caller
  bool broken_ = false;     // the socket is replaced once its messages have been read
  std::optional<std::chrono::steady_clock::time_point> first_failure_;  // the first failed handshake
  bool warned_ = false;
  bool is_greeted_ = false, was_ever_greeted_ = false;  // a handshake has succeeded
  std::string last_failure_;                            // the failure that was logged last
};

}  // namespace

std::unique_ptr<Wire> make_dealer_wire(zmq::context_t& context, const ZmqClientSettings& settings) {
  return std::make_unique<DealerWire>(context, settings);
}

}  // namespace gossamer
