#include "comms/collectives/zmq_link.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <deque>
#include <optional>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>
#include <zmq.hpp>

#include "comms/collectives/segment_header.h"
#include "comms/collectives/zmq_link_parts.h"
#include "comms/security/curve_keys.h"
#include "core/checksum.h"

namespace gossamer {
namespace {

// poll() cannot wait for longer; it is called again.
constexpr std::chrono::milliseconds kLongestPoll{1'000};
// What a peer sent before its connection was lost may still be on its way through libzmq.
constexpr std::chrono::milliseconds kLastWords{200};

// The longest heartbeat of libzmq, encrypted.
constexpr std::uint64_t kPingBytes = 48;

// A line that damages more segments in a row is given up. Twice the segments that may be on their way.
constexpr int kMostDamages = 32;

// To send a segment from where it lies takes a call back from libzmq; to copy a small one is less work.
constexpr std::size_t kWorthNotCopying = std::size_t{16} << 10U;

// A neighbour that is at work fills a lane sooner than a message could wake this thread.
constexpr std::chrono::microseconds kLaneSpin{200};

// One socket in, shared by all peers; one out to each. A sender has at most settings.segments unconsumed
// segments with a receiver, which says in what it sends itself how many it has consumed. If segments take a
// shared lane instead, the sockets still wake the other end, and notice its loss.
template <class Socket>
class ZmqLink final : public Link {
 public:
  ZmqLink(std::unique_ptr<Socket> socket, const Topology& topology, Rank self,
          std::span<const std::string> addresses)
      : socket_(std::move(socket)), self_(self), peers_(addresses.size()) {
    const auto is_here = [](const std::string& address) { return parse_zmq_address("a rank", address).loopback; };
    // CURVE ends a connection that damages a message.
    is_intact_ = socket_->zap || (socket_->settings.trusts_loopback && std::ranges::all_of(addresses, is_here));
    const int world_size = static_cast<int>(addresses.size());
    const auto out = largest_segments(topology, self, world_size, settings());
    for (Rank rank = 0; rank < world_size; ++rank) {
      const auto in = largest_segments(topology, rank, world_size, settings());
      const bool sends = out[static_cast<std::size_t>(rank)] > 0;
      const bool receives = in[static_cast<std::size_t>(self)] > 0;
      if (rank != self && (sends || receives)) connect(rank, addresses[static_cast<std::size_t>(rank)]);
    }
  }

  ~ZmqLink() override {
    for (Rank rank = 0; rank < world_size(); ++rank) {
      if (peer(rank)) say(rank, fault_ ? SegmentKind::failed : SegmentKind::bye);
    }
    // Sockets that close let go of what they hold, and the context waits for that: the memory behind the
    // segments, and the counters, are the caller's and ours until then.
    for (auto& entry : peers_) {
      if (entry) entry->out.close();
    }
    socket_.reset();
  }

  Rank self() const noexcept override { return self_; }
  int world_size() const noexcept override { return static_cast<int>(peers_.size()); }
  const LinkSettings& settings() const noexcept override { return socket_->settings.link; }

  // Everybody has said hello to everybody.
  Result<std::monostate> meet(Clock::time_point deadline) {
    for (Rank rank = 0; rank < world_size(); ++rank) {
      while (peer(rank) && !(peer(rank)->greeted || (peer(rank)->greeted = say(rank, SegmentKind::hello)))) {
        const auto going =
            wait_to_meet(rank, std::min(deadline, Clock::now() + std::chrono::milliseconds(1)));
        if (!going) return going;
        if (Clock::now() >= deadline) return unreachable(rank);
      }
    }
    for (Rank rank = 0; rank < world_size(); ++rank) {
      while (peer(rank) && !peer(rank)->greets) {
        const auto going = wait_to_meet(rank, deadline);
        if (!going) return going;
        if (!peer(rank)->greets && Clock::now() >= deadline) return unreachable(rank);
      }
    }
    return std::monostate{};
  }

  bool send(Rank to, std::span<const std::byte> segment, bool stays) override {
    Peer& peer = *peers_[static_cast<std::size_t>(to)];
    if (peer.outbox) {
      if (!peer.outbox->push(segment)) return false;
      if (peer.outbox->count_move()) say(to, SegmentKind::credit);
      if (stays) staying_.push_back(-1);
      return true;
    }
    if (peer.sent - peer.consumed >= settings().segments) return false;
    if (peer.is_over_tcp) {
      zmq::message_t notice = header_for(peer, SegmentKind::credit, peer.sent + 1);
      if (!peer.out.send(notice, zmq::send_flags::dontwait)) return false;
    }
    zmq::message_t header = header_for(peer, SegmentKind::data, peer.sent, checksum(segment));
    if (!peer.out.send(header, zmq::send_flags::sndmore | zmq::send_flags::dontwait)) return false;
    // Room was found with the first part. libzmq takes a mutable pointer and does not write through it.
    const bool resends = socket_->settings.resends && !is_intact_;
    const bool copies = resends || !stays || segment.size() < kWorthNotCopying;
    zmq::message_t payload = copies ? zmq::message_t(segment.data(), segment.size())
                                    : zmq::message_t(const_cast<std::byte*>(segment.data()), segment.size(),
                                                     LetGo::one, &peer.let_go);
    if (resends) peer.kept.emplace_back().copy(payload);
    (void)peer.out.send(payload, zmq::send_flags::dontwait);
    ++peer.sent;
    if (stays) staying_.push_back(copies ? -1 : to);
    return true;
  }

  std::span<const std::byte> front(Rank from) override {
    Peer& peer = *peers_[static_cast<std::size_t>(from)];
    if (peer.writes_to_inbox()) {
      const std::span<const std::byte> segment = peer.inbox->front();
      if (segment.size() <= settings().segment_bytes) return segment;
      refuse(from, "a segment is too long");
      return {};
    }
    if (!peer.has_next()) read();
    if (!peer.has_next()) return {};
    return {peer.arrived.front().template data<std::byte>(), peer.arrived.front().size()};
  }

  void pop(Rank from) override {
    Peer& peer = *peers_[static_cast<std::size_t>(from)];
    if (peer.arrived.empty()) {
      peer.inbox->pop();
      if (peer.inbox->count_move()) say(from, SegmentKind::credit);
      return;
    }
    peer.arrived.pop_front();
    ++peer.read;
    if (peer.read - peer.announced >= std::max<std::size_t>(1, settings().segments / 2)) {
      say(from, SegmentKind::credit);
    }
  }

  std::uint64_t settled() override {
    while (!staying_.empty()) {
      if (staying_.front() >= 0) {
        Peer& peer = *peers_[static_cast<std::size_t>(staying_.front())];
        if (peer.settled >= peer.let_go.count.load()) break;
        ++peer.settled;
      }
      ++settled_;
      staying_.pop_front();
    }
    return settled_;
  }

  Result<std::monostate> pause(Rank awaited, int, Clock::time_point deadline) override {
    read();
    note_losses();
    check_progress();
    if (awaited >= 0 && !fault_ && peer(awaited)->left && front(awaited).empty()) {
      fault_ = Fault{FaultKind::disconnected, "rank " + std::to_string(awaited) + " has left", awaited};
    }
    if (fault_) return *fault_;
    const auto now = Clock::now();
    if (std::exchange(any_arrived_, false) || deadline <= now) return std::monostate{};
    const std::uint64_t settled_before = settled_;
    awaits_let_go_ = !staying_.empty();
    if (settled() > settled_before) return std::monostate{};
    auto time = lost_at_ ? kLastWords : kLongestPoll;
    if (deadline < now + time) time = std::chrono::ceil<std::chrono::milliseconds>(deadline - now);
    if (!lanes_move_before(now + kLaneSpin)) {
      for (SharedLane* lane : lanes_) lane->set_sleeping(true);
      if (!lanes_move_before(now)) wait_for_event(time);
      for (SharedLane* lane : lanes_) lane->set_sleeping(false);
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
      for (const SharedLane* lane : lanes_) moves += lane->moves_of_other();
      if (std::exchange(lane_moves_, moves) != moves) return true;
      if (moves == 0 || Clock::now() >= end) return false;
    }
  }

  void wait_for_event(std::chrono::milliseconds time) {
    std::array<zmq::pollitem_t, 4> items{{{socket_->in.handle(), 0, ZMQ_POLLIN, 0},
                                          {socket_->monitor.socket().handle(), 0, ZMQ_POLLIN, 0},
                                          {nullptr, bell_.fd(), ZMQ_POLLIN, 0}}};
    std::size_t count = 3;
    if (socket_->zap) items[count++] = {socket_->zap->socket().handle(), 0, ZMQ_POLLIN, 0};
    try {
      zmq::poll(items.data(), count, time);
      if (items[2].revents != 0) bell_.clear();
    } catch (const zmq::error_t& error) {
      if (error.num() != EINTR) throw;
    }
  }

  std::unique_ptr<Peer>& peer(Rank rank) { return peers_[static_cast<std::size_t>(rank)]; }

  void connect(Rank rank, const std::string& address) {
    auto entry = std::make_unique<Peer>(socket_->context);
    entry->let_go.awaited = &awaits_let_go_;
    entry->let_go.bell = &bell_;
    const ZmqAddress parsed = parse_zmq_address("rank " + std::to_string(rank), address);
    entry->is_over_tcp = is_tcp(parsed);
    if (socket_->settings.shares_memory && socket_->address.starts_with(address.substr(0, address.rfind(':') + 1)))
      entry->inbox = SharedLane::create(settings());
    if (entry->inbox) lanes_.push_back(entry->inbox.get());
    socket_->configure(entry->out, parsed);
    if (const auto& keys = socket_->settings.keys)
      use_keys(entry->out, ZmqClientKeys{keys->secret_key, read_public_key(public_key_file(
                                                               keys->clients, socket_->client_at(rank)))});
    entry->out.set(zmq::sockopt::sndhwm, 0);
    entry->out.set(zmq::sockopt::immediate, true);  // nothing waits for a connection, or outlives one
    entry->out.set(zmq::sockopt::reconnect_ivl, 20);
    entry->out.set(zmq::sockopt::ipv6, parsed.ipv6);
    entry->out.connect(parsed.text);
    peers_[static_cast<std::size_t>(rank)] = std::move(entry);
  }

  std::uint64_t checksum(std::span<const std::byte> segment) const {
    return is_intact_ ? 0 : checksum_of(segment);
  }

  zmq::message_t header_for(Peer& to, SegmentKind kind, std::uint64_t sequence,
                            std::uint64_t of_payload = 0) {
    to.announced = to.read;
    const auto bytes =
        encode_segment_header({kind, self_, socket_->settings.group, sequence, to.announced, of_payload});
    return {bytes.data(), bytes.size()};
  }

  // False where there is no connection.
  bool say(Rank to, SegmentKind kind) {
    Peer& entry = *peer(to);
    const auto lost = static_cast<std::uint64_t>(fault_ && fault_->peer >= 0 ? fault_->peer : self_);
    const auto offer = kind == SegmentKind::hello && entry.inbox ? entry.inbox->offer() : SharedLane::Offer{};
    zmq::message_t header = header_for(entry, kind, kind == SegmentKind::failed ? lost : offer.place, offer.key);
    return entry.out.send(header, zmq::send_flags::dontwait).has_value();
  }

  Fault unreachable(Rank rank) {
    fault_ = Fault{FaultKind::timeout, "rank " + std::to_string(rank) + " cannot be reached", rank};
    return *fault_;
  }

  void refuse(Rank rank, const std::string& reason) {
    if (!fault_) fault_ = Fault{FaultKind::malformed, "rank " + std::to_string(rank) + ": " + reason, rank};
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
    while (!fault_ && socket_->in.recv(first, zmq::recv_flags::dontwait)) {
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
          refuse(known->second, header.fault().reason);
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
    if (header.consumed > from.sent || header.consumed < from.consumed) {
      return refuse(rank, "has consumed what it was not sent");
    }
    from.consumed = header.consumed;
    while (from.kept.size() > from.sent - from.consumed) from.kept.pop_front();
    const bool has_payload = header.kind == SegmentKind::data || header.kind == SegmentKind::again;
    const std::size_t expected_parts = has_payload ? 2 : 1;
    if (parts != expected_parts) return refuse(rank, "message of " + std::to_string(parts) + " parts");
    switch (header.kind) {
      case SegmentKind::hello:
        if (std::exchange(from.greets, true) || !from.inbox) break;
        from.outbox = SharedLane::open({header.sequence, header.checksum}, settings());
        if (from.outbox) lanes_.push_back(from.outbox.get());
        break;
      case SegmentKind::credit:
        if (header.sequence > from.received) from.expected.emplace(Clock::now(), 0);
        break;
      case SegmentKind::bye:
        from.left = true;
        break;
      case SegmentKind::failed:
        fault_ = Fault{FaultKind::disconnected,
                       "rank " + std::to_string(rank) + " has lost rank " + std::to_string(header.sequence),
                       static_cast<Rank>(std::min<std::uint64_t>(header.sequence, peers_.size() - 1))};
        break;
      case SegmentKind::data:
        if (header.sequence != from.received) return refuse(rank, "a segment is missing");
        if (from.received - from.announced >= settings().segments)
          return refuse(rank, "sends more than it may");
        ++from.received;
        return take_payload(header, std::move(payload), from.arrived.emplace_back());
      case SegmentKind::damaged:
        return send_again(rank, header.sequence);
      case SegmentKind::again:
        if (const auto place = header.sequence - from.read;
            place < from.arrived.size() && from.arrived[place].empty())
          return take_payload(header, std::move(payload), from.arrived[place]);
        return refuse(rank, "sends a segment again that was not asked for");
    }
  }

  void take_payload(const SegmentHeader& header, zmq::message_t payload, zmq::message_t& place) {
    Peer& from = *peer(header.from);
    if (payload.empty()) return refuse(header.from, "empty segment");
    if (header.checksum == checksum({payload.data<std::byte>(), payload.size()})) {
      place = std::move(payload);
      if (from.damages > 0 && std::ranges::none_of(from.arrived, &zmq::message_t::empty)) from.damages = 0;
    } else if (socket_->settings.resends && ++from.damages <= kMostDamages) {
      (void)from.out.send(header_for(from, SegmentKind::damaged, header.sequence), zmq::send_flags::dontwait);
    } else {
      return refuse(header.from, "payload checksum is wrong");
    }
    from.expected.reset();
    if (from.damages > 0) from.expected.emplace(Clock::now(), 0);
  }

  void send_again(Rank to, std::uint64_t sequence) {
    Peer& entry = *peer(to);
    const std::uint64_t place = sequence - entry.consumed;
    if (place >= entry.kept.size()) return refuse(to, "asks again for a segment that is not on its way");
    zmq::message_t payload;
    payload.copy(entry.kept[place]);
    zmq::message_t header = header_for(entry, SegmentKind::again, sequence,
                                       checksum({payload.data<std::byte>(), payload.size()}));
    if (entry.out.send(header, zmq::send_flags::sndmore | zmq::send_flags::dontwait))
      (void)entry.out.send(payload, zmq::send_flags::dontwait);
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
      auto& expected = peer(rank)->expected;
      if (!expected) continue;
      const auto [since, before] = *expected;
      const bool is_measured = before > 0;
      if (is_measured && now - since <= limits.heartbeat_timeout) continue;
      const std::uint64_t bytes = socket_->watch.bytes_read(fd);
      const auto pings = static_cast<std::uint64_t>(
          (now - since) / std::max(limits.heartbeat_interval, std::chrono::milliseconds(1)) + 1);
      if (is_measured && bytes > before && bytes - before <= pings * kPingBytes)
        refuse(rank, "a segment does not arrive, although heartbeats do");
      expected.emplace(now, bytes);
    }
  }

  // A connection that ends before its peer has taken its leave is a peer lost. The next reads still get what
  // it sent before.
  void note_losses() {
    note_events();
    if (!lost_at_ || fault_ || Clock::now() < *lost_at_ + kLastWords) return;
    lost_at_.reset();
    for (Rank rank = 0; rank < world_size(); ++rank) {
      if (peer(rank) && peer(rank)->lost && !peer(rank)->left) {
        fault_ = Fault{FaultKind::disconnected, "rank " + std::to_string(rank) + " was lost", rank};
        return;
      }
    }
  }

  std::unique_ptr<Socket> socket_;
  Rank self_;
  bool is_intact_ = false;  // segments need no checksums
  std::vector<std::unique_ptr<Peer>> peers_;  // null: none of our routes leads there
  std::deque<Rank> staying_;                  // whose segments stay and are not counted as settled, in order
  std::uint64_t settled_ = 0;
  std::vector<SharedLane*> lanes_;  // of all peers
  std::uint64_t lane_moves_ = 0;
  std::unordered_map<int, Rank> ranks_;  // connection in -> who speaks over it
  std::unordered_set<int> ended_;        // descriptors of connections in that are no more
  std::optional<Clock::time_point> lost_at_;
  Clock::time_point next_look_{};
  bool any_arrived_ = false;
  std::atomic<bool> awaits_let_go_{false};
  Bell bell_;
  std::optional<Fault> fault_;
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
