#include "comms/collectives/zmq_channels.h"

#include <algorithm>

#include "core/checksum.h"

namespace gossamer {
namespace {

// The most damaged segments in a row before a connection is given up: twice the segments in flight.
constexpr int kMostDamages = 32;

// Sending from the caller's memory costs a callback from libzmq, so smaller segments are copied.
constexpr std::size_t kWorthNotCopying = std::size_t{16} << 10U;

std::span<const std::byte> bytes_in_message(const zmq::message_t& message) {
  return {message.data<std::byte>(), message.size()};
}

}  // namespace

ZmqChannel::Sent SocketChannel::send(std::span<const std::byte> segment, bool stays) {
  if (sent_ - consumed_ >= context_.settings.link.segments) return Sent::no_room;
  if (is_tcp_ && !signal({.kind = SegmentKind::credit, .sequence = sent_ + 1})) return Sent::no_room;
  const SegmentHeader header{.kind = SegmentKind::data, .sequence = sent_, .checksum = checksum(segment)};
  if (!send_header(header, zmq::send_flags::sndmore)) return Sent::no_room;
  // The header was accepted, so the payload's send cannot block. libzmq only reads the const_cast memory.
  const bool resends = context_.settings.resends && !context_.is_intact;
  const bool copies = resends || !stays || segment.size() < kWorthNotCopying;
  zmq::message_t payload = copies ? zmq::message_t(segment.data(), segment.size())
                                  : zmq::message_t(const_cast<std::byte*>(segment.data()), segment.size(),
                                                   count_released_segment, this);
  if (resends) kept_.emplace_back().copy(payload);
  (void)socket_.send(payload, zmq::send_flags::dontwait);
  ++sent_;
  return copies ? Sent::copied : Sent::borrowed;
}

std::span<const std::byte> SocketChannel::front() {
  if (!has_next_segment()) context_.read();
  return has_next_segment() ? bytes_in_message(arrived_.front()) : std::span<const std::byte>{};
}

void SocketChannel::pop() {
  arrived_.pop_front();
  if (++read_ - announced_ >= std::max<std::size_t>(1, context_.settings.link.segments / 2))
    signal({SegmentKind::credit});
}

bool SocketChannel::take_credit(const SegmentHeader& header) {
  if (header.consumed > sent_ || header.consumed < consumed_) return false;
  consumed_ = header.consumed;
  while (kept_.size() > sent_ - consumed_) kept_.pop_front();
  return true;
}

void SocketChannel::take(const SegmentHeader& header, zmq::message_t payload) {
  if (header.kind == SegmentKind::credit) {
    if (header.sequence > received_) expected.emplace(Link::Clock::now(), 0);
  } else if (header.kind == SegmentKind::damaged) {
    send_again(header.sequence);
  } else if (header.kind == SegmentKind::again) {
    const std::uint64_t place = header.sequence - read_;
    if (place >= arrived_.size() || !arrived_[place].empty())
      return context_.refuse(peer_, "sends a segment again that was not asked for");
    take_payload(header, std::move(payload), arrived_[place]);
  } else {
    if (header.sequence != received_) return context_.refuse(peer_, "a segment is missing");
    if (received_ - announced_ >= context_.settings.link.segments)
      return context_.refuse(peer_, "sends more than it may");
    ++received_;
    take_payload(header, std::move(payload), arrived_.emplace_back());
  }
}

void SocketChannel::count_released_segment(void*, void* channel) {
  auto* const self = static_cast<SocketChannel*>(channel);
  self->released_.fetch_add(1);
  if (self->context_.awaits_release.exchange(false)) self->context_.bell.ring();
}

bool SocketChannel::send_header(SegmentHeader header, zmq::send_flags flags) {
  header.from = context_.self;
  header.group = context_.settings.group;
  header.consumed = announced_ = read_;
  return socket_.send(zmq::buffer(encode_segment_header(header)), flags | zmq::send_flags::dontwait)
      .has_value();
}

std::uint64_t SocketChannel::checksum(std::span<const std::byte> segment) const {
  return context_.is_intact ? 0 : checksum_of(segment);
}

void SocketChannel::take_payload(const SegmentHeader& header, zmq::message_t payload, zmq::message_t& place) {
  if (payload.empty()) return context_.refuse(peer_, "empty segment");
  if (header.checksum == checksum(bytes_in_message(payload))) {
    place = std::move(payload);
    if (damages_ > 0 && std::ranges::none_of(arrived_, &zmq::message_t::empty)) damages_ = 0;
  } else if (context_.settings.resends && ++damages_ <= kMostDamages) {
    signal({.kind = SegmentKind::damaged, .sequence = header.sequence});
  } else {
    return context_.refuse(peer_, "payload checksum is wrong");
  }
  expected.reset();
  if (damages_ > 0) expected.emplace(Link::Clock::now(), 0);
}

void SocketChannel::send_again(std::uint64_t sequence) {
  const std::uint64_t place = sequence - consumed_;
  if (place >= kept_.size()) return context_.refuse(peer_, "asks again for a segment that is not on its way");
  zmq::message_t payload;
  payload.copy(kept_[place]);
  const SegmentHeader header{
      .kind = SegmentKind::again, .sequence = sequence, .checksum = checksum(bytes_in_message(payload))};
  if (send_header(header, zmq::send_flags::sndmore)) (void)socket_.send(payload, zmq::send_flags::dontwait);
}

ZmqChannel::Sent LaneChannel::send(std::span<const std::byte> segment, bool) {
  if (!outbox_->push(segment)) return Sent::no_room;
  if (outbox_->count_move()) socket_.signal({SegmentKind::credit});
  return Sent::copied;
}

std::span<const std::byte> LaneChannel::front() {
  const std::span<const std::byte> segment = inbox_->front();
  if (segment.size() <= context_.settings.link.segment_bytes) return segment;
  context_.refuse(peer_, "a segment is too long");
  return {};
}

void LaneChannel::pop() {
  inbox_->pop();
  if (inbox_->count_move()) socket_.signal({SegmentKind::credit});
}

bool LaneChannel::accept(const MemoryOffer& offer) {
  outbox_ = SharedLane::open(offer, context_.settings.link);
  return outbox_ != nullptr;
}

std::uint64_t LaneChannel::peer_moves() const noexcept {
  return inbox_->moves_of_other() + (outbox_ ? outbox_->moves_of_other() : 0);
}

void LaneChannel::set_sleeping(bool sleeps) noexcept {
  inbox_->set_sleeping(sleeps);
  if (outbox_) outbox_->set_sleeping(sleeps);
}

}  // namespace gossamer
