#include <sys/resource.h>
#include <sys/socket.h>

#include <cerrno>
#include <deque>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "comms/codec.h"
#include "comms/security/zap_handler.h"
#include "comms/web/relay.h"
#include "comms/zmq/zmq_frames.h"
#include "comms/zmq/zmq_route.h"
#include "comms/zmq/zmq_session.h"
#include "comms/zmq/zmq_socket.h"
#include "comms/zmq/zmq_wire.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

// Open files that are kept free for everything but connections.
constexpr std::int64_t kSpareFiles = 32;
constexpr std::size_t kMostRetired = 4096;

std::int64_t open_file_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
    return std::numeric_limits<int>::max();
  return static_cast<std::int64_t>(limit.rlim_cur);
}

// A server's wire. Each connection is a separate peer, under a name that libzmq gives it, so that no client
// can take another's place by claiming its name. The coordinator judges who a peer is.
class RouterWire final : public Wire {
 public:
  RouterWire(zmq::context_t& context, const ZmqServerSettings& settings)
      : settings_(settings),
        zap_(settings.keys ? std::make_unique<ZapHandler>(context, *settings.keys) : nullptr),
        socket_(context, zmq::socket_type::router),
        // Not ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL: if libzmq 4.3.4 reports a message that it cannot decrypt,
        // it may leave the connection standing and never read from it again. Unobserved, it closes it.
        monitor_(context, socket_,
                 ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED | (zap_ ? ZMQ_EVENT_HANDSHAKE_FAILED_AUTH : 0)),
        watch_(settings.limits.heartbeat_timeout, settings.limits.crawl_timeout) {
    const auto web = settings.tls && is_web_address(settings.listen)
                         ? std::optional(parse_web_address("server.listen", settings.listen))
                         : std::nullopt;
    const ZmqAddress address =
        bindable_address(parse_zmq_address("server.listen", web ? "tcp://127.0.0.1:*" : settings.listen));
    if (web && !zap_ && !settings.insecure) {
      throw ConfigError(
          "server.listen = " + settings.listen +
          ": behind an ingress strangers come from loopback too, so it needs security.key_file and "
          "security.clients (gossamer admit makes them) or security.insecure = true");
    }
    if (!address.loopback && !zap_ && !settings.insecure) {
      throw ConfigError("server.listen = " + settings.listen +
                        ": listening beyond loopback needs security.key_file and security.clients (gossamer "
                        "keygen makes them) or security.insecure = true; tcp://127.0.0.1:PORT does not");
    }
    apply_limits(socket_, settings.limits, address.ipv6, settings.keys.has_value());
    if (settings.keys) use_keys(socket_, *settings.keys);
    socket_.set(zmq::sockopt::router_mandatory, true);
    socket_.set(zmq::sockopt::backlog, 1024);
    try {
      monitor_.bind(address.text);
    } catch (const zmq::error_t& error) {
      throw TransportError("server.listen = " + settings.listen + ": " + error.what());
    }
    endpoint_ = socket_.get(zmq::sockopt::last_endpoint);
    if (!web) return;
    const auto port = static_cast<std::uint16_t>(std::stoi(endpoint_.substr(endpoint_.rfind(':') + 1)));
    relay_ = make_server_relay(*web, settings.tls.value_or(TlsFiles{}), port,
                               settings.limits.heartbeat_timeout + std::chrono::minutes(1));
    monitor_.close_in_forks(relay_->listening_descriptor());
    endpoint_ = relay_->endpoint();
  }

  Rank self() const noexcept override { return 0; }
  std::string endpoint() const override { return endpoint_; }
  zmq::socket_t& socket() noexcept override { return socket_; }
  zmq::socket_t& monitor() noexcept override { return monitor_.socket(); }
  zmq::socket_t* door() noexcept override { return zap_ ? &zap_->socket() : nullptr; }
  TcpWatch& watch() noexcept override { return watch_; }
  bool tells_writable() const noexcept override { return false; }

  Sent write(const Outgoing& outgoing) override {
    const auto peer = peers_.find(outgoing.to);
    if (peer == peers_.end()) return Sent::gone;
    const Sent sent = write_to_peer(peer->second.name, outgoing);
    if (sent == Sent::gone) lost_.insert(outgoing.to);
    return sent;
  }

  void end(Rank rank) override {
    // The descriptor of a lost peer may be another connection's already.
    const auto peer = peers_.find(rank);
    if (peer != peers_.end() && !lost_.contains(rank)) watch_.end(peer->second.fd);
  }

  std::uint64_t bytes_read(Rank rank) const override {
    const auto peer = peers_.find(rank);
    return peer == peers_.end() ? 0 : watch_.bytes_read(peer->second.fd);
  }

  std::string loss_of(Rank rank) const override {
    const auto peer = peers_.find(rank);
    return "connection from " + (peer == peers_.end() ? "a peer" : peer->second.address) + " was lost" +
           (has_timed_out(rank) ? " after a silence of server.client_timeout_s" : "");
  }

  bool has_timed_out(Rank rank) const override { return timed_out_.contains(rank); }

  bool read(const Sink& sink) override {
    zmq::message_t id;
    if (!socket_.recv(id, zmq::recv_flags::dontwait)) return false;
    zmq::message_t first;
    receive_zmq_part(socket_, first);
    const int fd = zmq_msg_get(first.handle(), ZMQ_SRCFD);  // -1 from a peer that speaks an old ZMTP
    const char* const address = zmq_msg_gets(first.handle(), "Peer-Address");
    const std::string from = address != nullptr ? address : "a peer";
    const char* const key = zap_ ? zmq_msg_gets(first.handle(), "User-Id") : nullptr;
    const std::string public_key = key != nullptr ? key : "";
    auto [frame, is_long] = receive_frame(socket_, std::move(first), settings_.limits.max_payload_bytes);
    const std::string name = id.to_string();
    if (retired_.contains(name)) return true;
    if (!frame && is_long) watch_.end(fd);
    if (fd < 0) frame = Fault{FaultKind::malformed, "not a ZMTP 3 peer"};
    // Handle pending events first, so that a reused descriptor's previous peer is known to be lost.
    note_events();
    watch_.heard(fd);

    auto known = ranks_.find(name);
    ended_unread_.erase(fd);
    if (zap_ && frame && !is_frame_permitted(frame.value().header, public_key, {name, from, fd})) {
      if (known != ranks_.end())
        sink(Message{known->second, encode_session_control(SessionControl::skipped)});
      return true;
    }
    if (known != ranks_.end() && peers_.at(known->second).fd != fd) {
      // The peer chose its own name, and has reconnected under it.
      report_loss(known->second, sink);
      known = ranks_.end();
    }
    if (known == ranks_.end() && frame && peers_.size() < settings_.max_peers) {
      known = ranks_.emplace(name, ++last_rank_).first;
      peers_.emplace(last_rank_, Peer{name, from, fd, public_key});
      holders_[fd] = last_rank_;
    }
    const Rank rank = known == ranks_.end() ? -1 : known->second;
    if (!frame && rank < 0 && settings_.limits.resume_timeout.count() > 0) {
      // The invalid frame may have been a session's `open`. End the connection, or the later frames would
      // look like those of a peer without a session.
      watch_.end(fd);
      retire_routing_id(name);
    }
    if (!frame) {
      sink(Fault{FaultKind::malformed, from + ": " + frame.fault().reason, rank});
    } else if (rank < 0) {
      sink(Fault{FaultKind::malformed,
                 from + ": more than " + std::to_string(settings_.max_peers) + " peers"});
    } else {
      sink(Message{rank, std::move(frame).value()});
    }
    return true;
  }

  void note_events() override {
    while (const auto event = monitor_.next()) {
      if (event->kind == ZMQ_EVENT_ACCEPTED) {
        watch_.add(event->fd);
        if (event->fd >= open_file_limit() - kSpareFiles) refuse_connection(event->fd);
        continue;
      }
      if (event->kind != ZMQ_EVENT_DISCONNECTED) {
        ++refused_;
        continue;
      }
      // A peer whose first frame is still unread has no entry; its loss is found when it is written to.
      if (const auto holder = holders_.extract(event->fd)) {
        lost_.insert(holder.mapped());
        if (watch_.has_timed_out(event->fd)) timed_out_.insert(holder.mapped());
      } else if (refused_ > 0) {
        --refused_;  // zap_ has already logged this refusal
      } else if (zap_) {
        ended_unread_.insert(event->fd);
      }
      watch_.remove(event->fd);
    }
    if (zap_) {
      zap_->answer();
      if (zap_->keys().refresh(AdmittedKeys::Clock::now())) disconnect_revoked_peers();
    }
  }

  void report_losses(const Sink& sink) override {
    for (const Rank rank : std::exchange(lost_, {})) report_loss(rank, sink);
    if (!std::exchange(ended_unread_, {}).empty())
      zap_->refusals().warn("a connection to " + endpoint_ +
                            " ended in its handshake: its link broke, or it lacks this server's key");
  }

 private:
  struct Peer {
    std::string name;     // the ZeroMQ routing id
    std::string address;  // for messages
    int fd;               // the connection's descriptor
    std::string key{};    // the public key, with CURVE
  };

  Sent write_to_peer(const std::string& name, const Outgoing& outgoing) {
    try {
      const auto more = zmq::send_flags::sndmore | zmq::send_flags::dontwait;
      if (!socket_.send(zmq::buffer(name), more)) return Sent::blocked;
      // The first part found room, so the other parts cannot block.
      auto parts = parts_of(outgoing);
      for (std::size_t i = 0; i < parts.size(); ++i) {
        (void)socket_.send(parts[i], i + 1 < parts.size() ? more : zmq::send_flags::dontwait);
      }
      return Sent::yes;
    } catch (const zmq::error_t& error) {
      if (error.num() != EHOSTUNREACH) throw;
      return Sent::gone;
    }
  }

  bool is_frame_permitted(FrameHeader& header, const std::string& key, const Peer& peer) {
    if (!zap_->keys().has(key)) {
      watch_.end(peer.fd);
      return false;
    }
    const auto objection = zap_->keys().objection(header, key);
    if (!objection) return true;
    zap_->refusals().warn("refused a client at " + peer.address + ": " + *objection);
    if (header.type == FrameType::hello)
      static_cast<void>(
          write_to_peer(peer.name, {-1, encode_text(FrameType::refuse, 0, 0, *objection), nullptr}));
    return false;
  }

  void disconnect_revoked_peers() {
    for (const auto& [rank, peer] : peers_) {
      if (zap_->keys().has(peer.key)) continue;
      zap_->refusals().warn("ended the connection from " + peer.address + ": its key " + peer.key +
                            " is not in " + zap_->keys().folder().string() + " any more");
      watch_.end(peer.fd);
    }
  }

  // Refuses a connection to keep the last descriptors free; the client will retry. Without a free descriptor,
  // libzmq's thread would spin on accepting and do nothing else.
  void refuse_connection(int fd) {
    shutdown(fd, SHUT_RDWR);
    if (!std::exchange(has_logged_file_limit_, true))
      log_error("no further client can connect to " + endpoint_ +
                " until one leaves: this process may open " + std::to_string(open_file_limit()) +
                " files; raise its limit (ulimit -n)");
  }

  // Remembers a lost peer's name: after an error libzmq reports the end of a connection before its last
  // messages, which must not pass for a new peer's. libzmq's names begin with a zero and are never reused.
  void retire_routing_id(const std::string& name) {
    if (!name.starts_with('\0') || !retired_.insert(name).second) return;
    retirement_order_.push_back(name);
    if (retirement_order_.size() <= kMostRetired) return;
    retired_.erase(retirement_order_.front());
    retirement_order_.pop_front();
  }

  std::optional<Peer> remove_peer(Rank rank) {
    auto peer = peers_.extract(rank);
    if (!peer) return std::nullopt;
    ranks_.erase(peer.mapped().name);
    retire_routing_id(peer.mapped().name);
    if (const auto holder = holders_.find(peer.mapped().fd);
        holder != holders_.end() && holder->second == rank)
      holders_.erase(holder);
    return std::move(peer.mapped());
  }

  void report_loss(Rank rank, const Sink& sink) {
    const std::string reason = loss_of(rank);
    if (remove_peer(rank)) sink(Fault{FaultKind::disconnected, reason, rank});
    timed_out_.erase(rank);
  }

  ZmqServerSettings settings_;
  std::unique_ptr<Relay> relay_;     // null without WebSocket; carries what the closed socket still sends
  std::unique_ptr<ZapHandler> zap_;  // null without keys; outlives the socket
  zmq::socket_t socket_;
  ZmqMonitor monitor_;
  TcpWatch watch_;
  std::string endpoint_;
  Rank last_rank_ = 0;
  std::unordered_map<Rank, Peer> peers_;
  std::unordered_map<std::string, Rank> ranks_;  // by name
  std::unordered_map<int, Rank> holders_;        // the peer on each descriptor
  std::set<Rank> lost_;                          // lost peers, whose last messages may be unread
  std::unordered_set<Rank> timed_out_;           // the lost peers that timed out
  std::unordered_set<int> ended_unread_;     // with keys: connections that ended before a message was read
  std::size_t refused_ = 0;                  // connections without an admitted key that have yet to end
  std::unordered_set<std::string> retired_;  // names of lost peers
  std::deque<std::string> retirement_order_;
  bool has_logged_file_limit_ = false;
};

}  // namespace

std::unique_ptr<Wire> make_router_wire(zmq::context_t& context, const ZmqServerSettings& settings) {
  return std::make_unique<RouterWire>(context, settings);
}

}  // namespace gossamer
