// Three peers send long payloads, lose their connections, and forge chunks and requests. A payload arrives
// unchanged or not at all, honest peers get through, and the receiver's memory is bounded and freed.
#include <algorithm>
#include <array>
#include <cstring>

#include "comms/payloads/long_payloads.h"
#include "core/rng.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;

constexpr std::array kSizes{kFirstPart + 1, 2 * kChunk, 2 * kChunk + 7, 5 * kChunk};
constexpr std::uint64_t kMemory = 4 * kChunk;
constexpr Rank kPeers = 3;
constexpr std::size_t kMostSteps = 64;

// The header's round is the index into kSizes.
const Frame& original(std::size_t index) {
  static const std::vector<Frame> frames = [] {
    std::vector<Frame> made;
    Rng rng(1, Purpose::test, 0);
    for (const std::size_t size : kSizes) {
      ByteBuffer bytes(size);
      for (std::byte& byte : bytes) byte = static_cast<std::byte>(rng.bits64());
      made.push_back(make_frame({.type = FrameType::update, .round = std::ssize(made)},
                                SharedBytes::of(std::move(bytes))));
    }
    return made;
  }();
  return frames[index % frames.size()];
}

// At or beside the end of a chunk.
std::uint64_t offset_of(std::uint8_t byte) {
  constexpr std::array<std::uint64_t, 4> kBeside{0, 1, 7, UINT64_MAX};
  return byte % 8U * kChunk + kBeside[byte / 64];
}

class Transfers {
 public:
  // Four bytes: kind, peer, and two details.
  void step(std::span<const std::uint8_t> bytes) {
    const Rank rank = bytes[1] % kPeers;
    Peer& peer = peers_[rank];
    switch (bytes[0] % 8) {
      case 0:
        start(rank, original(bytes[2]));
        break;
      case 1:
        lose(rank);
        break;
      case 2:
        peer.is_honest = false;
        receive(rank, {{.type = FrameType::chunk, .sequence = offset_of(bytes[2])},
                       {nullptr, original(0).payload.bytes.first(std::min(offset_of(bytes[3]), kChunk))}});
        break;
      case 3:
        peer.is_honest = false;
        if (peer.sending)
          peer.sending->hear({.sequence = offset_of(bytes[2]), .elements = offset_of(bytes[3])});
        break;
      case 4:
        incoming_.forget_old(now_ += std::chrono::minutes(bytes[2] % 16));
        break;
      default:
        send(rank);
    }
  }

  void finish() {
    for (const auto& [rank, peer] : peers_) {
      if (!peer.is_honest) lose(rank);
    }
    while (std::ranges::any_of(peers_, [&](const auto& peer) { return send(peer.first); })) {
    }
    for (const auto& [rank, peer] : peers_) require(!peer.sending);
    incoming_.forget_old(now_ + 2 * IncomingPayloads::kKept);
    require(incoming_.bytes() == 0);
  }

 private:
  struct Peer {
    std::optional<OutgoingPayload> sending;  // until the payload has arrived
    bool is_honest = true;
  };

  void start(Rank rank, Frame frame) {
    Peer& peer = peers_[rank];
    if (peer.sending) peer.is_honest = false;
    frame.header.client = rank;
    peer.sending.emplace(std::move(frame));
  }

  bool send(Rank rank) {
    auto& sending = peers_[rank].sending;
    const auto part = sending ? sending->next() : std::nullopt;
    if (!part) return false;
    sending->went();
    receive(rank, *part);
    return true;
  }

  void receive(Rank rank, const Frame& part) {
    Peer& peer = peers_[rank];
    if (part.header.type != FrameType::chunk) {
      require(!incoming_.begin(rank, part, now_) || !peer.is_honest);
    } else if (const auto whole = incoming_.add(rank, part); !whole) {
      require(!peer.is_honest);
    } else if (const auto& frame = whole.value()) {
      const auto sent = original(static_cast<std::size_t>(frame->header.round)).payload.bytes;
      require(frame->payload.size() == sent.size() &&
              std::memcmp(frame->payload.bytes.data(), sent.data(), sent.size()) == 0);
      require(!peer.is_honest || peer.sending->is_done());
      peer.sending.reset();
    }
    pass_requests();
  }

  void lose(Rank rank) {
    peers_[rank].sending.reset();
    incoming_.lose(rank, now_);
    pass_requests();
  }

  void pass_requests() {
    require(incoming_.bytes() <= kMemory || incoming_.bytes() == kSizes.back());
    for (const auto& [rank, want] : incoming_.wants()) {
      Peer& peer = peers_[rank];
      require((peer.sending && peer.sending->hear(want.header)) || !peer.is_honest);
    }
  }

  IncomingPayloads incoming_{kMemory};
  IncomingPayloads::Clock::time_point now_{};
  std::map<Rank, Peer> peers_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Transfers transfers;
  for (std::size_t step = 0; step < std::min(size / 4, kMostSteps); ++step)
    transfers.step({data + 4 * step, 4});
  transfers.finish();
  return 0;
}
