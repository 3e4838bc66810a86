#include "comms/payloads/long_payloads.h"

#include <algorithm>
#include <string>

#include "core/work_terms.h"

namespace gossamer {
namespace {

// The most bytes in flight from one peer: enough for a link of 1 Gbit/s over 130 ms.
constexpr std::uint64_t kWindow = std::uint64_t{16} << 20U;

bool is_same_payload(const FrameHeader& one, const FrameHeader& other) {
  return one.type == other.type && one.run_id == other.run_id && one.client == other.client &&
         one.payload_bytes == other.payload_bytes && one.payload_checksum == other.payload_checksum;
}

}  // namespace

bool is_long_update(const FrameHeader& header) noexcept {
  return header.type == FrameType::update && is_long(header) && !header.notes.get<AnswerNote>();
}

std::optional<Frame> OutgoingPayload::next() const {
  if (!begun_) return Frame{frame_.header, part(0, kFirstPart)};
  // Each payload may always hold a few chunks, so that slow receivers cannot starve the others.
  constexpr long kOwnChunks = 4, kGroupChunks = kWindow / kChunk;
  if (next_ >= until_ || (own_.use_count() > kOwnChunks && group_.use_count() > kGroupChunks))
    return std::nullopt;
  const std::uint64_t length = std::min<std::uint64_t>(kChunk, frame_.payload.size() - next_);
  // A chunk has no checksum; the whole payload's covers it.
  return Frame{{.type = FrameType::chunk, .sequence = next_, .payload_bytes = length}, part(next_, length)};
}

SharedBytes OutgoingPayload::part(std::uint64_t offset, std::uint64_t length) const {
  const SharedBytes& all = frame_.payload;
  if (all.source == nullptr) return {all.owner, all.bytes.subspan(offset, length)};
  struct Chunk {
    ByteBuffer bytes;
    std::shared_ptr<const void> group, own;
  };
  const auto chunk = std::make_shared<Chunk>(Chunk{ByteBuffer(length), group_, own_});
  all.source->read(offset, chunk->bytes);
  return {chunk, chunk->bytes};
}

void OutgoingPayload::went() noexcept {
  next_ = begun_ ? std::min<std::uint64_t>(next_ + kChunk, frame_.payload.size()) : kFirstPart;
  begun_ = true;
}

bool OutgoingPayload::hear(const FrameHeader& want) noexcept {
  const std::uint64_t from = want.sequence, until = want.elements, size = frame_.payload.size();
  if (!begun_ || from > until || until > size || until < until_) return false;
  if (!std::exchange(asked_, true)) {
    if (from % kChunk != 0 || from == size) return false;
    next_ = from;
  }
  until_ = until;
  return true;
}

std::optional<Fault> IncomingPayloads::begin(Rank from, Frame beginning, Clock::time_point now) {
  forget_old(now);
  const bool is_busy = started_.contains(from) ||
                       std::ranges::any_of(waiting_, [&](const auto& other) { return other.first == from; });
  if (is_busy) return Fault{FaultKind::malformed, "a payload before the end of the last", from};
  const auto kept = std::ranges::find_if(
      kept_, [&](const Incoming& other) { return is_same_payload(other.header, beginning.header); });
  if (kept != kept_.end()) {
    Incoming& incoming = started_[from] = std::move(*kept);
    kept_.erase(kept);
    incoming.header = beginning.header;
    request_parts(from, incoming);
    return std::nullopt;
  }
  if (!waiting_.empty() || !make_room(beginning.header.payload_bytes)) {
    // Drop the first part and request it again later, so that waiting transfers hold no memory.
    waiting_.emplace_back(from, beginning.header);
    return std::nullopt;
  }
  Incoming& incoming = start_transfer(from, beginning.header);
  incoming.place->write(0, beginning.payload.bytes);
  incoming.seen.add(beginning.payload.bytes);
  incoming.arrived = beginning.payload.size();
  request_parts(from, incoming);
  return std::nullopt;
}

Result<std::optional<Frame>> IncomingPayloads::add(Rank from, const Frame& chunk) {
  const auto found = started_.find(from);
  const std::span<const std::byte> bytes = chunk.payload.bytes;
  const bool fits =
      found != started_.end() && !bytes.empty() && chunk.header.sequence == found->second.arrived &&
      bytes.size() == std::min<std::uint64_t>(kChunk, found->second.asked - chunk.header.sequence);
  if (!fits) {
    drop_transfer(from);
    return Fault{FaultKind::malformed, "a chunk that was not asked for", from};
  }
  Incoming& incoming = found->second;
  incoming.seen.add(bytes);
  incoming.place->write(incoming.arrived, bytes);
  incoming.arrived += bytes.size();
  if (incoming.arrived < incoming.header.payload_bytes) {
    request_parts(from, incoming);
    return std::optional<Frame>{};
  }
  const Scan seen = incoming.seen.result();
  const FrameHeader header = incoming.header;
  SharedBytes payload = incoming.place->take();
  payload.finite = seen.finite;
  bytes_ -= header.payload_bytes;
  started_.erase(found);
  start_queued_transfers();
  if (seen.checksum != header.payload_checksum)
    return Fault{FaultKind::malformed, "payload checksum is wrong", from};
  return std::optional<Frame>{Frame{header, std::move(payload)}};
}

void IncomingPayloads::lose(Rank from, Clock::time_point now) {
  std::erase_if(waiting_, [&](const auto& other) { return other.first == from; });
  if (auto lost = started_.extract(from)) {
    Incoming& incoming = lost.mapped();
    incoming.broke_off = now;
    incoming.asked = 0;
    // Drop older interrupted transfers: a client sends one payload at a time.
    std::erase_if(kept_, [&](const Incoming& other) {
      const bool is_older = other.header.type == incoming.header.type &&
                            other.header.run_id == incoming.header.run_id &&
                            other.header.client == incoming.header.client;
      if (is_older) bytes_ -= other.header.payload_bytes;
      return is_older;
    });
    kept_.push_back(std::move(incoming));
  }
  start_queued_transfers();
}

void IncomingPayloads::forget_old(Clock::time_point now) {
  spare_->forget_old(now);
  while (!kept_.empty() && now - kept_.front().broke_off > kKept) {
    bytes_ -= kept_.front().header.payload_bytes;
    kept_.pop_front();
  }
}

std::vector<Rank> IncomingPayloads::overdue(Clock::duration passed, Clock::duration limit) {
  std::vector<Rank> peers;
  for (auto& [peer, incoming] : started_) {
    incoming.waited += passed;
    if (incoming.waited <= limit) continue;
    incoming.waited = {};
    peers.push_back(peer);
  }
  return peers;
}

std::vector<Transfer> IncomingPayloads::transfers() const {
  std::vector<Transfer> all;
  all.reserve(started_.size());
  for (const auto& [peer, incoming] : started_)
    all.push_back({incoming.arrived, incoming.header.payload_bytes, incoming.began});
  return all;
}

bool IncomingPayloads::make_room(std::uint64_t bytes) {
  const auto fits = [&] { return bytes_ == 0 || (bytes_ <= most_bytes_ && bytes <= most_bytes_ - bytes_); };
  while (!fits() && !kept_.empty()) {
    bytes_ -= kept_.front().header.payload_bytes;
    kept_.pop_front();
  }
  return fits();
}

void IncomingPayloads::request_parts(Rank from, Incoming& incoming) {
  incoming.waited = {};
  const std::uint64_t size = incoming.header.payload_bytes;
  const bool is_new = incoming.asked == 0;
  if (!is_new && (incoming.asked == size || incoming.asked - incoming.arrived > kWindow / 2)) return;
  incoming.asked = std::min(size, incoming.arrived + kWindow);
  const FrameHeader want{.type = FrameType::want, .sequence = incoming.arrived, .elements = incoming.asked};
  wants_.emplace_back(from, make_frame(want, {}));
}

IncomingPayloads::Incoming& IncomingPayloads::start_transfer(Rank from, const FrameHeader& header) {
  Incoming& incoming = started_[from];
  incoming.header = header;
  if (choose_) incoming.place = choose_(header);
  if (!incoming.place) incoming.place = place_in_buffer(spare_, header.payload_bytes);
  bytes_ += header.payload_bytes;
  return incoming;
}

void IncomingPayloads::start_queued_transfers() {
  while (!waiting_.empty() && make_room(waiting_.front().second.payload_bytes)) {
    const auto [from, header] = std::move(waiting_.front());
    waiting_.pop_front();
    request_parts(from, start_transfer(from, header));
  }
}

void IncomingPayloads::drop_transfer(Rank from) {
  if (const auto dropped = started_.extract(from)) bytes_ -= dropped.mapped().header.payload_bytes;
  start_queued_transfers();
}

}  // namespace gossamer
