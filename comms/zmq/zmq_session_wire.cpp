// Gives sessions their connections, and reports a peer as lost only when its session is over.
#include <algorithm>
#include <array>
#include <map>
#include <random>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "comms/security/throttled_warning.h"
#include "comms/zmq/zmq_session.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// A session ends after this many connections in a row break before anything arrives.
constexpr int kMostBreaks = 8;
constexpr std::chrono::seconds kStuckInterval{1};
// Chunks are confirmed several at a time, since each receipt wakes four threads.
constexpr std::chrono::milliseconds kReceiptDelay{2};

std::uint64_t new_session_id() {
  std::random_device device;
  return std::uint64_t{device()} << 32U | device();
}

class SessionWire final : public Wire {
 public:
  using Clock = Transport::Clock;

  SessionWire(std::unique_ptr<Wire> wire, const ZmqLimits& limits, bool has_keys)
      : wire_(std::move(wire)), limits_(limits), has_keys_(has_keys), is_server_(wire_->self() == 0) {
    if (!is_server_) begin_client_session();
  }

  // Closes all sessions, so that the other ends do not wait for a new connection.
  ~SessionWire() override {
    try {
      for (auto& [rank, peer] : peers_) {
        peer.session.write(*wire_);
        if (const auto connection = peer.session.connection()) send_close(*connection, peer.session.id());
        if (!is_server_ && peer.session.is_open()) await_disconnection();
      }
    } catch (const zmq::error_t& error) {
      log_debug(std::string("a session was not closed: ") + error.what());
    }
  }
  SessionWire(const SessionWire&) = delete;
  SessionWire& operator=(const SessionWire&) = delete;

  Rank self() const noexcept override { return wire_->self(); }
  std::string endpoint() const override { return wire_->endpoint(); }
  std::string obstacle() const override { return wire_->obstacle(); }
  TcpWatch& watch() noexcept override { return wire_->watch(); }
  zmq::socket_t& socket() noexcept override { return wire_->socket(); }
  zmq::socket_t& monitor() noexcept override { return wire_->monitor(); }
  zmq::socket_t* door() noexcept override { return wire_->door(); }
  bool tells_writable() const noexcept override { return false; }
  Clock::time_point next_due() const noexcept override { return std::min(wire_->next_due(), receipts_at_); }
  std::uint64_t take_own_bytes() noexcept override { return std::exchange(own_bytes_, 0); }

  Sent write(const Outgoing& outgoing) override {
    if (const auto plain = sessionless_.find(outgoing.to); plain != sessionless_.end())
      return wire_->write({plain->second, outgoing.frame, outgoing.departure});
    const auto found = peers_.find(outgoing.to);
    // No session: a server's peer is gone; a client opens a new one after reporting the last one's loss.
    if (found == peers_.end()) return is_server_ ? Sent::gone : Sent::blocked;
    Session& session = found->second.session;
    if (outgoing.frame.header.type == FrameType::heartbeat) {
      session.write_heartbeat(*wire_, outgoing.frame);
    } else if (session.unconfirmed_count() >= limits_.queue_frames) {
      return Sent::blocked;
    } else {
      session.add(outgoing);
      record_peer_name(found->second, outgoing.frame.header);
    }
    if (!session.write(*wire_)) due_.insert(outgoing.to);
    own_bytes_ += session.take_own_bytes();
    return Sent::yes;
  }

  void end(Rank rank) override {
    if (const auto plain = sessionless_.find(rank); plain != sessionless_.end())
      return wire_->end(plain->second);
    if (peers_.contains(rank)) end_session(rank);
  }

  bool read(const Sink& sink) override {
    return wire_->read([&](Result<Message> item) { route_frame(std::move(item), sink); });
  }

  void note_events() override {
    wire_->note_events();
    write_due_frames();
  }

  void report_losses(const Sink& sink) override {
    wire_->report_losses([&](Result<Message> item) { route_frame(std::move(item), sink); });
    const Clock::time_point now = Clock::now();
    if (now >= next_check_) check_for_stuck_reads(now, sink);
    for (const auto& [rank, until] : std::map(broken_)) {
      if (now >= until && !extend_wait_for_needed_peer(rank, now - until)) end_session(rank);
    }
    for (Fault& loss : std::exchange(losses_, {})) sink(std::move(loss));
    if (!is_server_ && peers_.empty()) begin_client_session();
    if (!is_server_ && !connections_.contains(0)) attach(0, 0);
    write_due_frames();
  }

 private:
  struct Peer {
    Session session;
    std::string damage{};     // why the last connection was ended, if this end knows
    std::string loss{};       // the wire's description of that loss
    std::string needed{};     // the client's name, if the run cannot spare it
    bool is_awaited = false;  // the peer is awaited even beyond resume_timeout
  };
  // Marks an entry of connections_ whose further frames are ignored.
  static constexpr Rank kAbandoned = -1;

  void record_peer_name(Peer& peer, const FrameHeader& header) const {
    const bool has_id = header.type == FrameType::hello || header.type == FrameType::welcome;
    using Kind = NeededPeers::Kind;
    const NeededPeers& needed = limits_.needed;
    if (!has_id || needed.kind == Kind::none || header.client < needed.first) return;
    peer.needed = needed.kind == Kind::client  ? "client "
                  : needed.kind == Kind::shard ? "shard "
                                               : "aggregator ";
    peer.needed += std::to_string(header.client - needed.first);
  }

  bool extend_wait_for_needed_peer(Rank rank, Clock::duration overdue) {
    Peer& peer = peers_.at(rank);
    if (peer.needed.empty() || limits_.resume_timeout + overdue >= limits_.heartbeat_timeout) return false;
    const auto connected = std::ssize(peers_) - std::ssize(broken_);
    if (!peer.is_awaited && limits_.needed.enough > 0 && connected >= limits_.needed.enough) return false;
    if (!std::exchange(peer.is_awaited, true))
      log_warning("a connection is broken; waiting up to server.client_timeout_s = " +
                  shortest(std::chrono::duration<double>(limits_.heartbeat_timeout).count()) + " s for " +
                  (is_server_ ? peer.needed : endpoint()));
    return true;
  }

  void begin_client_session() {
    peers_.emplace(0, Peer{{new_session_id(), has_keys_}});
    if (!connections_.contains(0)) attach(0, 0);
  }

  void attach(Rank rank, Rank connection) {
    peers_.at(rank).session.attach(connection);
    connections_[connection] = rank;
    due_.insert(rank);
  }

  void abandon_connection(Rank connection) {
    connections_[connection] = kAbandoned;
    wire_->end(connection);
  }

  void send_close(Rank connection, std::uint64_t id) {
    static_cast<void>(wire_->write({connection, encode_session_control(SessionControl::close, id), nullptr}));
  }

  // Waits for the server to end the connection after reading `close`. If the client ended it first, libzmq
  // could drop the last messages at the server, which would then wait for the client's return.
  void await_disconnection() {
    std::array<zmq::pollitem_t, 2> items{
        {{wire_->monitor().handle(), 0, ZMQ_POLLIN, 0}, {wire_->socket().handle(), 0, ZMQ_POLLIN, 0}}};
    const Clock::time_point until = Clock::now() + limits_.linger;
    for (auto now = Clock::now(); now < until && items[0].revents == 0; now = Clock::now()) {
      zmq::poll(items.data(), items.size(), std::chrono::ceil<std::chrono::milliseconds>(until - now));
      wire_->read([](const Result<Message>&) {});  // libzmq notices the end only while it reads
    }
  }

  void write_due_frames() {
    if (Clock::now() >= receipts_at_) {
      due_.merge(std::exchange(owed_receipts_, {}));
      receipts_at_ = Clock::time_point::max();
    }
    std::erase_if(due_, [this](Rank rank) {
      const auto peer = peers_.find(rank);
      if (peer == peers_.end()) return true;
      const bool is_written = peer->second.session.write(*wire_);
      own_bytes_ += peer->second.session.take_own_bytes();
      return is_written;
    });
  }

  void route_frame(Result<Message> item, const Sink& sink) {
    const Rank connection = item ? item.value().from : item.fault().peer;
    const auto known = connections_.find(connection);
    if (!item && item.fault().kind == FaultKind::disconnected)
      return handle_connection_loss(item.fault(), sink);
    if (known == connections_.end()) return accept_connection(std::move(item), sink);
    const Rank rank = known->second;
    if (rank == kAbandoned) return;
    if (sessionless_.contains(rank)) return forward_sessionless(std::move(item), rank, sink);
    if (!item) return replace_connection(rank, item.fault().reason, sink);
    if (session_control_of(item.value().frame.header) == SessionControl::close) {
      end_session(rank);
      if (is_server_) losses_.back().reason += ", since the client has closed it";
      if (is_server_) losses_.back().code = FailureCode::closed;
      return;
    }
    handle_message(rank, std::move(item).value(), sink);
  }

  static void forward_sessionless(Result<Message> item, Rank rank, const Sink& sink) {
    if (!item) return sink(Fault{item.fault().kind, item.fault().reason, rank});
    if (session_control_of(item.value().frame.header) != SessionControl::none) return;
    item.value().from = rank;
    sink(std::move(item));
  }

  // Handles the first frame of a new connection to a server.
  void accept_connection(Result<Message> item, const Sink& sink) {
    if (!item) return sink(Fault{item.fault().kind, item.fault().reason});
    const Rank connection = item.value().from;
    const FrameHeader& header = item.value().frame.header;
    const SessionControl word = session_control_of(header);
    if (word == SessionControl::none) {
      connections_[connection] = ++last_rank_;
      sessionless_[last_rank_] = connection;
      return forward_sessionless(std::move(item), last_rank_, sink);
    }
    if (word != SessionControl::open) return abandon_connection(connection);
    auto session = ranks_.find(header.run_id);
    if (session == ranks_.end() && header.sequence != 0) {
      connections_[connection] = kAbandoned;  // the client will end the connection
      return send_close(connection, header.run_id);
    }
    if (session == ranks_.end()) {
      session = ranks_.emplace(header.run_id, ++last_rank_).first;
      peers_.emplace(last_rank_, Peer{{header.run_id, has_keys_}});
    }
    const Rank rank = session->second;
    // Drop the session's old connection: the client may have noticed its break before the server has.
    if (const auto old = peers_.at(rank).session.connection()) {
      abandon_connection(*old);
      if (!await_reconnection(rank, sink)) return abandon_connection(connection);
    }
    attach(rank, connection);
    handle_message(rank, std::move(item).value(), sink);
  }

  void handle_message(Rank rank, Message message, const Sink& sink) {
    Peer& peer = peers_.at(rank);
    const Result<bool> is_for_caller = peer.session.handle_frame(message.frame);
    if (!is_for_caller) return replace_connection(rank, is_for_caller.fault().reason, sink);
    if (message.frame.header.type == FrameType::chunk || peer.session.expects_stamped_message()) {
      owed_receipts_.insert(rank);
      receipts_at_ = std::min(receipts_at_, Clock::now() + kReceiptDelay);
    } else {
      due_.insert(rank);
    }
    if (peer.session.is_open() && broken_.erase(rank) > 0) {
      const std::string& cause = peer.damage.empty() ? peer.loss : peer.damage;
      repairs_.warn("a connection was re-established, and no message is lost" +
                    (cause.empty() ? cause : " (" + cause + ")"));
      peer.damage.clear();
      peer.is_awaited = false;
    }
    record_peer_name(peer, message.frame.header);
    message.from = rank;
    if (is_for_caller.value()) sink(std::move(message));
  }

  // Abandons a damaged connection: after a flipped bit, ZMTP's own framing cannot be trusted either.
  void replace_connection(Rank rank, const std::string& damage, const Sink& sink) {
    Peer& peer = peers_.at(rank);
    peer.damage = damage;
    if (const auto connection = peer.session.connection()) abandon_connection(*connection);
    await_reconnection(rank, sink);
  }

  void handle_connection_loss(const Fault& loss, const Sink& sink) {
    const auto connection = connections_.extract(loss.peer);
    if (!connection || connection.mapped() == kAbandoned) return;
    const Rank rank = connection.mapped();
    if (sessionless_.erase(rank) > 0) return sink(Fault{loss.kind, loss.reason, rank});
    peers_.at(rank).loss = loss.reason;
    if (await_reconnection(rank, sink) && wire_->has_timed_out(loss.peer)) end_session(rank);
  }

  // Detaches a session to await a new connection. Returns false if the session is over instead.
  bool await_reconnection(Rank rank, const Sink& sink) {
    Peer& peer = peers_.at(rank);
    peer.session.detach();
    broken_.try_emplace(rank, Clock::now() + limits_.resume_timeout);
    if (peer.session.losses_in_a_row() <= kMostBreaks) return true;
    const std::string times = " " + std::to_string(peer.session.losses_in_a_row()) + " times in a row";
    if (!peer.damage.empty()) sink(Fault{FaultKind::malformed, peer.damage + "," + times, rank});
    peer.loss = "the connection broke" + times + (peer.damage.empty() ? "" : ": " + peer.damage);
    end_session(rank);
    return false;
  }

  void end_session(Rank rank) {
    const auto ended = peers_.extract(rank);
    const Peer& peer = ended.mapped();
    const auto connection = peer.session.connection();
    const std::string loss = connection ? wire_->loss_of(*connection) : peer.loss;
    losses_.push_back({FaultKind::disconnected, loss.empty() ? peer.damage : loss, rank});
    if (connection) abandon_connection(*connection);
    ranks_.erase(peer.session.id());
    broken_.erase(rank);
  }

  void check_for_stuck_reads(Clock::time_point now, const Sink& sink) {
    next_check_ = now + kStuckInterval;
    std::vector<Rank> stuck;
    for (auto& [rank, peer] : peers_) {
      const auto connection = peer.session.connection();
      if (connection && peer.session.expects_stamped_message() &&
          peer.session.is_read_stuck(wire_->bytes_read(*connection)))
        stuck.push_back(rank);
    }
    for (const Rank rank : stuck) replace_connection(rank, "a message is longer than it was announced", sink);
  }

  std::unique_ptr<Wire> wire_;
  ZmqLimits limits_;
  bool has_keys_, is_server_;
  Rank last_rank_ = 0;
  std::unordered_map<Rank, Peer> peers_;
  std::unordered_map<Rank, Rank> sessionless_;     // the connection of each peer without a session
  std::unordered_map<Rank, Rank> connections_;     // the peer behind each of the wire's ranks
  std::unordered_map<std::uint64_t, Rank> ranks_;  // a server's sessions, by id
  std::map<Rank, Clock::time_point> broken_;       // each detached session's deadline to reconnect
  std::set<Rank> due_;                             // sessions that may have something to write
  std::set<Rank> owed_receipts_;                   // sessions that owe a receipt at receipts_at_
  std::vector<Fault> losses_;
  Clock::time_point next_check_{}, receipts_at_ = Clock::time_point::max();
  std::uint64_t own_bytes_ = 0;
  ThrottledWarning repairs_;
};

}  // namespace

std::unique_ptr<Wire> with_sessions(std::unique_ptr<Wire> wire, const ZmqLimits& limits, bool has_keys) {
  return std::make_unique<SessionWire>(std::move(wire), limits, has_keys);
}

}  // namespace gossamer
