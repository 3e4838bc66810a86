#include "comms/collectives/zmq_link.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <optional>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>
#include <zmq.hpp>

#include "comms/collectives/zmq_channels.h"
#include "comms/collectives/zmq_link_socket.h"
#include "comms/security/curve_keys.h"

namespace gossamer {
namespace {

// poll() cannot wait for longer; it is called again.
constexpr std::chrono::milliseconds kLongestPoll{1'000};
// What a peer sent before its connection was lost may still be on its way through libzmq.
constexpr std::chrono::milliseconds kLastWords{200};

// The longest heartbeat of libzmq, encrypted.
constexpr std::uint64_t kPingBytes = 48;

// A neighbour that is at work fills a lane sooner than a message could wake this thread.
constexpr std::chrono::microseconds kLaneSpin{200};

struct ZmqLinkPeer {
  ZmqLinkPeer(ZmqChannelContext& context, Rank rank, zmq::socket_t connected, bool is_tcp)
      : socket(context, rank, std::move(connected), is_tcp) {}

  SocketChannel socket;
  std::optional<LaneChannel> lane;
  ZmqChannel *out = &socket, *in = &socket;  // each direction may change to the lane
  bool sent_hello = false, got_hello = false, left = false, lost = false;
};

// Receives from all peers through one socket, and has channels to each of them.
template <class Socket>
class ZmqLink final : public Link {
 public:
  ZmqLink(std::unique_ptr<Socket> socket, const Topology& topology, Rank self,
          std::span<const std::string> addresses)
      : socket_(std::move(socket)),
        context_{socket_->settings, self, [this] { read(); }},
        peers_(addresses.size()) {
    const auto is_here = [](const std::string& address) { return parse_zmq_address("a rank", address).loopback; };
    // CURVE ends a connection that damages a message.
    context_.is_intact =
        socket_->zap || (socket_->settings.trusts_loopback && std::ranges::all_of(addresses, is_here));
    const int world_size = static_cast<int>(addresses.size());
    const auto out = largest_segments(topology, self, world_size, settings());
    socket_->space_heartbeats(world_size);
    for (Rank rank = 0; rank < world_size; ++rank) {
      const auto sends_here = [&] {
        return largest_segments(topology, rank, world_size, settings())[static_cast<std::size_t>(self)] > 0;
      };
      if (rank != self && (out[static_cast<std::size_t>(rank)] > 0 || sends_here()))
        connect(rank, addresses[static_cast<std::size_t>(rank)]);
    }
  }

  ~ZmqLink() override {
    const std::optional<Fault>& fault = context_.fault;
    const auto lost = static_cast<std::uint64_t>(fault && fault->peer >= 0 ? fault->peer : self());
    const SegmentHeader last = fault ? SegmentHeader{.kind = SegmentKind::failed, .sequence = lost}
                                     : SegmentHeader{SegmentKind::bye};
    for (auto& entry : peers_) {
      if (!entry) continue;
      entry->socket.signal(last);
      entry->socket.close();
    }
    // libzmq's context waits until the closed sockets have released their segments, so the channels outlive
    // it.
    socket_.reset();
  }

  Rank self() const noexcept override { return context_.self; }
  int world_size() const noexcept override { return static_cast<int>(peers_.size()); }
  const LinkSettings& settings() const noexcept override { return socket_->settings.link; }

  // Everybody has said hello to everybody.
  Result<std::monostate> meet(Clock::time_point deadline) {
    for (Rank rank = 0; rank < world_size(); ++rank) {
      while (peer(rank) && !send_hello(*peer(rank))) {
        // No event tells that a socket has connected.
        const auto pause = std::chrono::milliseconds(1 + world_size() / 8);
        const auto going = wait_to_meet(rank, std::min(deadline, Clock::now() + pause));
        if (!going) return going;
        if (Clock::now() >= deadline) return unreachable(rank);
      }
    }
    for (Rank rank = 0; rank < world_size(); ++rank) {
      while (peer(rank) && !peer(rank)->got_hello) {
        const auto going = wait_to_meet(rank, deadline);
        if (!going) return going;
        if (!peer(rank)->got_hello && Clock::now() >= deadline) return unreachable(rank);
      }
    }
    return std::monostate{};
  }

  bool send(Rank to, std::span<const std::byte> segment, bool stays) override {
    const ZmqChannel::Sent sent = peer(to)->out->send(segment, stays);
    if (sent == ZmqChannel::Sent::no_room) return false;
    if (stays) staying_.push_back(sent == ZmqChannel::Sent::borrowed ? &peer(to)->socket : nullptr);
    return true;
  }

  std::span<const std::byte> front(Rank from) override {
    Peer& sender = *peer(from);
    if (sender.lane && sender.lane->is_written()) sender.in = &*sender.lane;
    return sender.in->front();
  }

  void pop(Rank from) override { peer(from)->in->pop(); }

  std::uint64_t settled() override {
    for (; !staying_.empty() && (staying_.front() == nullptr || staying_.front()->take_released());
         ++settled_)
      staying_.pop_front();
    return settled_;
  }

  Result<std::monostate> pause(Rank awaited, int, Clock::time_point deadline) override {
    read();
    note_losses();
    check_progress();
    if (awaited >= 0 && !context_.fault && peer(awaited)->left && front(awaited).empty()) {
      context_.fault =
          Fault{FaultKind::disconnected, "rank " + std::to_string(awaited) + " has left", awaited};
    }
    if (context_.fault) return *context_.fault;
    const auto now = Clock::now();
    if (deadline <= now || std::exchange(any_arrived_, false)) return std::monostate{};
    const std::uint64_t settled_before = settled_;
    context_.awaits_release = !staying_.empty();
    if (settled() > settled_before) return std::monostate{};
    auto time = lost_at_ ? kLastWords : kLongestPoll;
    if (deadline < now + time) time = std::chrono::ceil<std::chrono::milliseconds>(deadline - now);
    if (!lanes_move_before(now + kLaneSpin)) {
      for (LaneChannel* lane : lanes_) lane->set_sleeping(true);
      if (!lanes_move_before(now)) wait_for_event(time);
      for (LaneChannel* lane : lanes_) lane->set_sleeping(false);
    }
    return std::monostate{};
  }

 private:
  using Peer = ZmqLinkPeer;

  Result<std::monostate> wait_to_meet(Rank rank, Clock::time_point deadline) {
    if (socket_->settings.while_meeting) socket_->settings.while_meeting();
    return pause(rank, 0, deadline);
  }

  // Returns whether a neighbour has pushed or popped since the last call.
  bool lanes_move_before(Clock::time_point end) {
    for (;; std::this_thread::yield()) {
      std::uint64_t moves = 0;
      for (const LaneChannel* lane : lanes_) moves += lane->peer_moves();
      if (std::exchange(lane_moves_, moves) != moves) return true;
      if (moves == 0 || Clock::now() >= end) return false;
    }
  }

  void wait_for_event(std::chrono::milliseconds time) {
    std::array<zmq::pollitem_t, 4> items{{{socket_->in.handle(), 0, ZMQ_POLLIN, 0},
                                          {socket_->monitor.socket().handle(), 0, ZMQ_POLLIN, 0},
                                          {nullptr, context_.bell.fd(), ZMQ_POLLIN, 0}}};
    std::size_t count = 3;
    if (socket_->zap) items[count++] = {socket_->zap->socket().handle(), 0, ZMQ_POLLIN, 0};
    try {
      zmq::poll(items.data(), count, time);
      if (items[2].revents != 0) context_.bell.clear();
    } catch (const zmq::error_t& error) {
      if (error.num() != EINTR) throw;
    }
  }

  std::unique_ptr<Peer>& peer(Rank rank) { return peers_[static_cast<std::size_t>(rank)]; }

  void connect(Rank rank, const std::string& address) {
    const ZmqAddress parsed = parse_zmq_address("rank " + std::to_string(rank), address);
    zmq::socket_t out(socket_->context, zmq::socket_type::push);
    socket_->configure(out, parsed);
    if (const auto& keys = socket_->settings.keys)
      use_keys(out, ZmqClientKeys{keys->secret_key,
                                  read_public_key(public_key_file(keys->clients, socket_->client_at(rank)))});
    out.set(zmq::sockopt::sndhwm, 0);
    out.set(zmq::sockopt::immediate, true);  // nothing waits for a connection, or outlives one
    out.set(zmq::sockopt::reconnect_ivl, 20);
    out.set(zmq::sockopt::ipv6, parsed.ipv6);
    out.connect(parsed.text);
    Peer& entry = *(peer(rank) = std::make_unique<Peer>(context_, rank, std::move(out), is_tcp(parsed)));
    const bool has_our_address = socket_->address.starts_with(address.substr(0, address.rfind(':') + 1));
    if (auto inbox =
            socket_->settings.shares_memory && has_our_address ? SharedLane::create(settings()) : nullptr)
      lanes_.push_back(&entry.lane.emplace(context_, rank, entry.socket, std::move(inbox)));
  }

  // Sends the hello once. Returns false while there is no connection.
  static bool send_hello(Peer& to) {
    if (!to.sent_hello)
      to.sent_hello = to.socket.signal(hello_with(to.lane ? to.lane->offer() : MemoryOffer{}));
    return to.sent_hello;
  }

  Fault unreachable(Rank rank) {
    context_.fault = Fault{FaultKind::timeout, "rank " + std::to_string(rank) + " cannot be reached", rank};
    return *context_.fault;
  }

  // Without keys everybody may speak for any rank.
  bool speaks_for(const char* key, Rank rank) const {
    return !socket_->zap ||
           (key != nullptr && socket_->zap->keys().client_of(key) == socket_->client_at(rank));
  }

  // Takes in all that is here. Who is none of us is not heard.
  void read() {
    if (socket_->zap) socket_->zap->answer();
    zmq::message_t first;
    while (!context_.fault && socket_->in.recv(first, zmq::recv_flags::dontwait)) {
      const int fd = zmq_msg_get(first.handle(), ZMQ_SRCFD);
      const char* const key = zmq_msg_gets(first.handle(), "User-Id");
      zmq::message_t payload;
      std::size_t parts = 1;
      for (bool more = first.more(); more; ++parts) {
        zmq::message_t part;
        receive_zmq_part(socket_->in, part);
        more = part.more();
        if (parts == 1) payload = std::move(part);
      }
      const auto header = decode_segment_header({first.data<std::byte>(), first.size()}, world_size());
      if (!header) {
        note_events();  // the descriptor may be a stranger's by now
        if (const auto known = ranks_.find(fd); known != ranks_.end())
          context_.refuse(known->second, header.fault().reason);
        continue;
      }
      if (header.value().group != socket_->settings.group || !peer(header.value().from)) continue;
      if (!speaks_for(key, header.value().from)) continue;
      take(header.value(), std::move(payload), parts, fd);
    }
  }

  void take(const SegmentHeader& header, zmq::message_t payload, std::size_t parts, int fd) {
    const Rank rank = header.from;
    Peer& from = *peer(rank);
    hear_over(fd, rank);
    any_arrived_ = true;
    if (!from.socket.take_credit(header)) return context_.refuse(rank, "has consumed what it was not sent");
    const bool has_payload = header.kind == SegmentKind::data || header.kind == SegmentKind::again;
    const std::size_t expected_parts = has_payload ? 2 : 1;
    if (parts != expected_parts)
      return context_.refuse(rank, "message of " + std::to_string(parts) + " parts");
    switch (header.kind) {
      case SegmentKind::hello:
        if (!std::exchange(from.got_hello, true) && from.lane && from.lane->accept(offer_in(header)))
          from.out = &*from.lane;
        break;
      case SegmentKind::bye:
        from.left = true;
        break;
      case SegmentKind::failed:
        context_.fault =
            Fault{FaultKind::disconnected,
                  "rank " + std::to_string(rank) + " has lost rank " + std::to_string(header.sequence),
                  static_cast<Rank>(std::min<std::uint64_t>(header.sequence, peers_.size() - 1))};
        break;
      default:
        from.socket.take(header, std::move(payload));
    }
  }

  void note_events() {
    while (const auto event = socket_->monitor.next()) {
      if (event->kind == ZMQ_EVENT_ACCEPTED) {
        ended_.erase(event->fd);
        socket_->watch.add(event->fd);
        continue;
      }
      socket_->watch.remove(event->fd);
      ended_.insert(event->fd);
      if (const auto known = ranks_.extract(event->fd)) lose(known.mapped());
    }
  }

  // A descriptor is used again as soon as it is free. libzmq tells of a connection's end before that, and so
  // before anybody else is heard over it.
  void hear_over(int fd, Rank rank) {
    if (const auto known = ranks_.find(fd); known != ranks_.end() && known->second == rank) return;
    note_events();
    if (ended_.contains(fd)) return lose(rank);  // its last words
    if (peer(rank)->lost) return;
    // That rank was first heard when its connection had ended, and this one had the descriptor already.
    if (const auto earlier = ranks_.extract(fd)) lose(earlier.mapped());
    ranks_[fd] = rank;
  }

  void lose(Rank rank) {
    if (!std::exchange(peer(rank)->lost, true)) lost_at_ = Clock::now();
  }

  // Ends silent connections. A changed bit in a length of ZMTP is no silence: libzmq then waits for more
  // bytes than the segment has, and takes heartbeats for them.
  void check_progress() {
    const Clock::time_point now = Clock::now();
    if (!socket_->counts_bytes || now < next_look_) return;
    next_look_ = now + socket_->watch.interval();
    // Not every kernel counts.
    if (ranks_.empty() || socket_->watch.bytes_read(ranks_.begin()->first) == 0) return;
    socket_->watch.look(true);
    const ZmqLinkSettings& limits = socket_->settings;
    for (const auto& [fd, rank] : ranks_) {
      auto& expected = peer(rank)->socket.expected;
      if (!expected) continue;
      const auto [since, before] = *expected;
      const bool is_measured = before > 0;
      if (is_measured && now - since <= limits.heartbeat_timeout) continue;
      const std::uint64_t bytes = socket_->watch.bytes_read(fd);
      const auto pings = static_cast<std::uint64_t>(
          (now - since) / std::max(limits.heartbeat_interval, std::chrono::milliseconds(1)) + 1);
      if (is_measured && bytes > before && bytes - before <= pings * kPingBytes)
        context_.refuse(rank, "a segment does not arrive, although heartbeats do");
      expected.emplace(now, bytes);
    }
  }

  // A connection that ends before its peer has taken its leave is a peer lost. The next reads still get what
  // it sent before.
  void note_losses() {
    note_events();
    if (!lost_at_ || context_.fault || Clock::now() < *lost_at_ + kLastWords) return;
    lost_at_.reset();
    for (Rank rank = 0; rank < world_size(); ++rank) {
      if (peer(rank) && peer(rank)->lost && !peer(rank)->left) {
        context_.fault = Fault{FaultKind::disconnected, "rank " + std::to_string(rank) + " was lost", rank};
        return;
      }
    }
  }

  std::unique_ptr<Socket> socket_;
  ZmqChannelContext context_;
  std::vector<std::unique_ptr<Peer>> peers_;  // null: none of our routes leads there
  std::deque<SocketChannel*> staying_;        // per unsettled segment, the channel that borrowed it, or null
  std::uint64_t settled_ = 0;
  std::vector<LaneChannel*> lanes_;
  std::uint64_t lane_moves_ = 0;
  std::unordered_map<int, Rank> ranks_;  // connection in -> who speaks over it
  std::unordered_set<int> ended_;        // descriptors of connections in that are no more
  std::optional<Clock::time_point> lost_at_;
  Clock::time_point next_look_{};
  bool any_arrived_ = false;
};

}  // namespace

ZmqEndpoint::ZmqEndpoint(const ZmqLinkSettings& settings) : socket_(std::make_unique<Socket>(settings)) {}
ZmqEndpoint::~ZmqEndpoint() = default;
ZmqEndpoint::ZmqEndpoint(ZmqEndpoint&&) noexcept = default;

const std::string& ZmqEndpoint::address() const noexcept { return socket_->address; }

void ZmqEndpoint::set_group(std::uint64_t group, std::vector<ClientId> clients) {
  socket_->settings.group = group;
  socket_->clients = std::move(clients);
}

Result<std::unique_ptr<Link>> ZmqEndpoint::connect(const Topology& topology, Rank self,
                                                   std::span<const std::string> addresses,
                                                   Link::Clock::time_point deadline) {
  auto link = std::make_unique<ZmqLink<Socket>>(std::move(socket_), topology, self, addresses);
  const auto met = link->meet(deadline);
  if (!met) return met.fault();
  return std::unique_ptr<Link>(std::move(link));
}

}  // namespace gossamer
