#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <zmq.hpp>

#include "comms/bell.h"
#include "comms/collectives/segment_header.h"
#include "comms/collectives/shared_lane.h"
#include "comms/collectives/zmq_link.h"

// The two ways in which a ZeroMQ link carries segments: through its sockets, or through shared memory.
namespace gossamer {

// The part of a link that all its channels use.
struct ZmqChannelContext {
  // Fails the link, unless it has failed already.
  void refuse(Rank rank, const std::string& reason) {
    if (!fault) fault = Fault{FaultKind::malformed, "rank " + std::to_string(rank) + ": " + reason, rank};
  }

  const ZmqLinkSettings& settings;
  Rank self;
  std::function<void()> read;  // hands all waiting messages to their channels
  bool is_intact = false;      // segments need no checksums
  std::optional<Fault> fault{};
  std::atomic<bool> awaits_release{false};  // if set, libzmq's next release of a segment rings `bell`
  Bell bell{};
};

// Carries segments to one peer, and from it. The methods are those of Link.
class ZmqChannel {
 public:
  enum class Sent { no_room, copied, borrowed };  // borrowed: libzmq reads the caller's memory later

  virtual ~ZmqChannel() = default;
  virtual Sent send(std::span<const std::byte> segment, bool stays) = 0;
  virtual std::span<const std::byte> front() = 0;
  virtual void pop() = 0;
};

// Sends through a socket of its own, and gets its messages from the link's socket. At most settings.segments
// unconsumed segments are under way; each header tells the peer how many of its own were consumed.
class SocketChannel final : public ZmqChannel {
 public:
  SocketChannel(ZmqChannelContext& context, Rank peer, zmq::socket_t socket, bool is_tcp)
      : context_(context), peer_(peer), socket_(std::move(socket)), is_tcp_(is_tcp) {}

  Sent send(std::span<const std::byte> segment, bool stays) override;
  std::span<const std::byte> front() override;
  void pop() override;

  // Sends a header without a payload. Returns false if there is no connection.
  bool signal(SegmentHeader header) { return send_header(header, zmq::send_flags::none); }
  // Takes the credit that every header carries. Returns false if it is invalid.
  bool take_credit(const SegmentHeader& header);
  // Takes a message of the kind credit, data, damaged or again.
  void take(const SegmentHeader& header, zmq::message_t payload);
  // Returns true once for each borrowed segment that libzmq has released.
  bool take_released() { return settled_ < released_.load() && ++settled_ > 0; }
  void close() { socket_.close(); }

  // Set while an announced segment is awaited: since when, and the connection's received bytes at that time.
  std::optional<std::pair<Link::Clock::time_point, std::uint64_t>> expected;

 private:
  static void count_released_segment(void*, void* channel);
  bool send_header(SegmentHeader header, zmq::send_flags flags);
  bool has_next_segment() const noexcept { return !arrived_.empty() && !arrived_.front().empty(); }
  std::uint64_t checksum(std::span<const std::byte> segment) const;
  void take_payload(const SegmentHeader& header, zmq::message_t payload, zmq::message_t& place);
  void send_again(std::uint64_t sequence);

  ZmqChannelContext& context_;
  Rank peer_;
  zmq::socket_t socket_;
  bool is_tcp_;
  std::deque<zmq::message_t> arrived_;     // an empty message stands for a damaged segment
  std::deque<zmq::message_t> kept_;        // with settings.resends: sent segments that are not yet consumed
  int damages_ = 0;                        // damaged segments since arrived_ last had none
  std::uint64_t sent_ = 0, consumed_ = 0;  // outgoing segments, and those that the peer popped
  std::uint64_t received_ = 0, read_ = 0, announced_ = 0;  // incoming segments: all, popped, and reported
  std::atomic<std::uint64_t> released_{0};                 // counted on libzmq's I/O thread
  std::uint64_t settled_ = 0;
};

// Carries segments through one SharedLane per direction. The sockets still wake the peer, and notice its
// loss.
class LaneChannel final : public ZmqChannel {
 public:
  LaneChannel(ZmqChannelContext& context, Rank peer, SocketChannel& socket, std::unique_ptr<SharedLane> inbox)
      : context_(context), peer_(peer), socket_(socket), inbox_(std::move(inbox)) {}

  Sent send(std::span<const std::byte> segment, bool stays) override;
  std::span<const std::byte> front() override;
  void pop() override;

  MemoryOffer offer() const noexcept { return inbox_->offer(); }
  // Opens the peer's lane for send(). Returns false if the system does not allow it.
  bool accept(const MemoryOffer& offer);
  // Returns whether the peer has opened our lane, and sends through it.
  bool is_written() const noexcept { return inbox_->moves_of_other() > 0; }
  // Returns the number of the peer's pushes and pops.
  std::uint64_t peer_moves() const noexcept;
  void set_sleeping(bool sleeps) noexcept;

 private:
  ZmqChannelContext& context_;
  Rank peer_;
  SocketChannel& socket_;
  std::unique_ptr<SharedLane> inbox_, outbox_;  // outbox_ is null unless accept() has succeeded
};

}  // namespace gossamer
