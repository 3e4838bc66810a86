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

// Payloads that are too long for one message (docs/internals/wire_format.md). Their frame comes with the
// first part; the receiver asks for the others as it has room for them, and those come as chunks. A transfer
// that broke off goes on with the bytes that had arrived, if the same payload is sent again.
namespace gossamer {

inline constexpr std::size_t kFirstPart = std::size_t{1} << 18U;
inline constexpr std::size_t kChunk = std::size_t{1} << 18U;

inline bool is_long(const FrameHeader& header) noexcept { return header.payload_bytes > kFirstPart; }
// Of training, not the answer to a phase: a server may keep it on disk.
bool is_long_update(const FrameHeader& header) noexcept;

// How far a long payload has come.
struct Transfer {
  std::uint64_t done = 0, bytes = 0;
  std::chrono::steady_clock::time_point began;
};

// A long payload on its way out, to one peer.
class OutgoingPayload {
 public:
  // A payload with a ByteSource takes memory for each chunk until that has arrived. All payloads with the
  // same `group` share a limit for it.
  explicit OutgoingPayload(Frame frame, std::shared_ptr<const void> group = {})
      : frame_(std::move(frame)), group_(std::move(group)) {}

  // The next message, if one may leave now, and that it has left.
  std::optional<Frame> next() const;
  void went() noexcept;
  // What the receiver asks for; false if no receiver would say it.
  bool hear(const FrameHeader& want) noexcept;
  bool is_done() const noexcept { return next_ == frame_.payload.size(); }
  // Whether next() waits for memory, not for the receiver's want.
  bool lacks_memory() const noexcept { return next_ < until_; }

 private:
  SharedBytes part(std::uint64_t offset, std::uint64_t length) const;

  Frame frame_;
  std::shared_ptr<const void> group_, own_ = std::make_shared<char>();  // each chunk in memory holds both
  std::uint64_t next_ = 0;
  std::uint64_t until_ = 0;
  bool begun_ = false;
  bool asked_ = false;
};

// Long payloads on their way in, from all peers.
class IncomingPayloads {
 public:
  using Clock = std::chrono::steady_clock;
  // Bytes that arrived before their connection broke wait so long for the rest.
  static constexpr std::chrono::minutes kKept{10};

  // Memory for so many bytes is taken at once, or for one payload; the others wait for their turn.
  explicit IncomingPayloads(std::uint64_t most_bytes, ChoosePlace choose = {})
      : most_bytes_(most_bytes), choose_(std::move(choose)) {}

  // A frame whose payload is the first part only. Nothing, or the fault of the peer.
  std::optional<Fault> begin(Rank from, Frame beginning, Clock::time_point now);
  // The whole frame, once its last chunk is here.
  Result<std::optional<Frame>> add(Rank from, const Frame& chunk);
  void lose(Rank from, Clock::time_point now);
  void forget_old(Clock::time_point now);
  // To be called regularly, with the time that was spent reading since the last call. Returns the peers whose
  // next chunk is now overdue. They hold memory that others may wait for.
  std::vector<Rank> overdue(Clock::duration passed, Clock::duration limit);

  // What peers are to be asked for since the last call.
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
    Clock::duration waited{};  // for the next chunk
  };

  bool make_room(std::uint64_t bytes);
  Incoming& start(Rank from, const FrameHeader& header);
  void start_waiting();
  void ask(Rank from, Incoming& incoming);
  void drop(Rank from);

  std::uint64_t most_bytes_;
  ChoosePlace choose_;
  std::uint64_t bytes_ = 0;  // of started and kept payloads
  std::map<Rank, Incoming> started_;
  std::deque<std::pair<Rank, FrameHeader>> waiting_;
  std::list<Incoming> kept_;  // the oldest first
  std::vector<std::pair<Rank, Frame>> wants_;
  std::shared_ptr<SpareBuffer> spare_ = std::make_shared<SpareBuffer>();
};

}  // namespace gossamer
