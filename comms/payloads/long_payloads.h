#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "comms/frame.h"
#include "comms/payloads/payload_place.h"
#include "comms/payloads/spare_buffer.h"
#include "core/buffers.h"
#include "core/checksum.h"

// Payloads that are too long for one message (docs/internals/wire_format.md). Their frame carries the first
// part; the receiver requests the rest, in chunks, as it has room. An interrupted transfer resumes after the
// bytes that had arrived, if the same payload is sent again.
namespace gossamer {

inline constexpr std::size_t kFirstPart = std::size_t{1} << 18U;
inline constexpr std::size_t kChunk = std::size_t{1} << 18U;

inline bool is_long(const FrameHeader& header) noexcept { return header.payload_bytes > kFirstPart; }
// Returns whether the frame is a long training update (not a poll's answer), which a server may keep on disk.
bool is_long_update(const FrameHeader& header) noexcept;

// The progress of a long payload's transfer.
struct Transfer {
  std::uint64_t done = 0, bytes = 0;
  std::chrono::steady_clock::time_point began;
};

// A long payload that is being sent to one peer.
class OutgoingPayload {
 public:
  // A payload with a ByteSource holds memory for each chunk until the chunk has arrived. All payloads with
  // the same `group` share one limit for that memory.
  explicit OutgoingPayload(Frame frame, std::shared_ptr<const void> group = {})
      : frame_(std::move(frame)), group_(std::move(group)) {}

  // next() returns the next message, if one may be sent now; went() confirms that it was sent.
  std::optional<Frame> next() const;
  void went() noexcept;
  // Grants credit for the byte range that the receiver requests. Returns false if the request is invalid.
  bool hear(const FrameHeader& want) noexcept;
  bool is_done() const noexcept { return next_ == frame_.payload.size(); }
  // Returns whether next() waits for memory rather than for the receiver's request.
  bool lacks_memory() const noexcept { return next_ < until_; }

 private:
  SharedBytes part(std::uint64_t offset, std::uint64_t length) const;

  Frame frame_;
  // Counters of the chunks in memory, for the group and for this payload: each chunk holds a reference to
  // both.
  std::shared_ptr<const void> group_, own_ = std::make_shared<char>();
  std::uint64_t next_ = 0;
  std::uint64_t until_ = 0;
  bool begun_ = false;
  bool asked_ = false;
};

// The long payloads that are being received from all peers.
class IncomingPayloads {
 public:
  using Clock = std::chrono::steady_clock;
  // How long the bytes of an interrupted transfer are kept for its resumption.
  static constexpr std::chrono::minutes kKept{10};

  // Receives at most `most_bytes` of payloads at a time, or a single longer one; the others wait.
  explicit IncomingPayloads(std::uint64_t most_bytes, ChoosePlace choose = {})
      : most_bytes_(most_bytes), choose_(std::move(choose)) {}

  // Starts a transfer from a frame with only the first part of its payload. Returns the peer's fault, if any.
  std::optional<Fault> begin(Rank from, Frame beginning, Clock::time_point now);
  // Adds a chunk. Returns the whole frame once its last chunk has arrived.
  Result<std::optional<Frame>> add(Rank from, const Frame& chunk);
  void lose(Rank from, Clock::time_point now);
  void forget_old(Clock::time_point now);
  // Returns the peers whose next chunk is overdue; they hold memory that others may wait for. Call it
  // regularly, with the time spent reading since the last call.
  std::vector<Rank> overdue(Clock::duration passed, Clock::duration limit);

  // Returns the requests for chunks that have become due since the last call, each with its peer.
  std::vector<std::pair<Rank, Frame>> wants() { return std::exchange(wants_, {}); }
  std::uint64_t bytes() const noexcept { return bytes_; }
  std::vector<Transfer> transfers() const;

 private:
  struct Incoming {
    FrameHeader header;
    std::unique_ptr<PayloadPlace> place;
    Clock::time_point began = Clock::now();
    std::uint64_t arrived = 0;
    std::uint64_t asked = 0;
    RunningScan seen;
    Clock::time_point broke_off{};
    Clock::duration waited{};  // the time waited for the next chunk
  };

  bool make_room(std::uint64_t bytes);
  Incoming& start_transfer(Rank from, const FrameHeader& header);
  void start_queued_transfers();
  void request_parts(Rank from, Incoming& incoming);
  void drop_transfer(Rank from);

  std::uint64_t most_bytes_;
  ChoosePlace choose_;
  std::uint64_t bytes_ = 0;  // the total size of started_ and kept_
  std::map<Rank, Incoming> started_;
  std::deque<std::pair<Rank, FrameHeader>> waiting_;
  std::list<Incoming> kept_;  // interrupted transfers, the oldest first
  std::vector<std::pair<Rank, Frame>> wants_;
  std::shared_ptr<SpareBuffer> spare_ = std::make_shared<SpareBuffer>();
};

}  // namespace gossamer
