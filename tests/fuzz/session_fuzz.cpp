// Two ends of a session on a line that blocks, breaks, drops frames and changes chunks: each message arrives
// once, in order and unchanged. With forged frames of the session anything may arrive, but nothing crashes.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <utility>

#include "comms/codec.h"
#include "comms/zmq/zmq_session.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;

constexpr std::uint64_t kSession = 77;
constexpr std::size_t kPlenty = 1'000'000;

class ScriptedWire final : public Wire {
 public:
  std::deque<Frame> frames;
  std::size_t room = 0;

  Sent write(const Outgoing& outgoing) override {
    if (room == 0) return Sent::blocked;
    --room;
    frames.push_back(outgoing.frame);
    return Sent::yes;
  }

  Rank self() const noexcept override { return 0; }
  std::string endpoint() const override { return {}; }
  void end(Rank /*peer*/) override {}
  bool read(const Sink& /*sink*/) override { return false; }
  void note_events() override {}
  void report_losses(const Sink& /*sink*/) override {}
  TcpWatch& watch() noexcept override { std::abort(); }
  zmq::socket_t& socket() noexcept override { std::abort(); }
  zmq::socket_t& monitor() noexcept override { std::abort(); }
  bool tells_writable() const noexcept override { return false; }
};

// A chunk, whose payload only the session checks.
Frame numbered(std::uint64_t number, std::byte content = std::byte{1}) {
  ByteBuffer bytes(1 + number % 3);
  std::ranges::fill(bytes, content);
  return {{.type = FrameType::chunk, .sequence = number, .payload_bytes = bytes.size()},
          SharedBytes::of(std::move(bytes))};
}

struct End {
  Session session{kSession, false};
  ScriptedWire out{};
  std::uint64_t sent = 0, received = 0;
};

class Line {
 public:
  Line() { client().session.attach(0); }

  void step(std::uint8_t what, std::uint8_t value) {
    const std::size_t side = what & 1U;
    End& end = ends_.at(side);
    std::deque<Frame>& frames = end.out.frames;
    switch (what / 2 % 8) {
      case 0:
        end.session.add({0, numbered(end.sent++), nullptr});
        break;
      case 1:
        end.out.room = value % 8U;
        end.session.write(end.out);
        break;
      case 2:
        end.out.room = value % 8U;
        end.session.write_heartbeat(end.out, encode_signal(FrameType::heartbeat, 0, 0));
        break;
      case 3:
        for (unsigned i = 0; i < value % 8U; ++i) deliver(side);
        break;
      case 4:  // one changed bit makes one frame vanish
        if (!frames.empty() && !std::exchange(has_dropped_, true)) frames.pop_front();
        break;
      case 5:
        if (!frames.empty() && frames.front().header.type == FrameType::chunk)
          frames.front() = numbered(frames.front().header.sequence, std::byte{2});
        break;
      case 6:
        reconnect();
        break;
      default:
        if (what >= 0xF0) forge(frames, value);
    }
  }

  void finish() {
    reconnect();
    for (int turn = 0; turn < 4; ++turn) {
      for (std::size_t side = 0; side < 2; ++side) {
        End& end = ends_.at(side);
        end.out.room = kPlenty;
        end.session.write(end.out);
        while (!end.out.frames.empty()) deliver(side);
      }
    }
    if (has_forged_) return;
    require(client().received == server().sent && server().received == client().sent);
    require(client().session.unconfirmed_count() == 0 && server().session.unconfirmed_count() == 0);
  }

 private:
  End& client() { return ends_[0]; }
  End& server() { return ends_[1]; }

  void forge(std::deque<Frame>& frames, unsigned value) {
    has_forged_ = true;
    Frame word = encode_session_control(static_cast<SessionControl>(1 + value % 5), kSession);
    word.header.round = value / 5 % 7;
    word.header.sequence = value / 35;
    frames.push_front(std::move(word));
  }

  void reconnect() {
    for (End& end : ends_) {
      end.session.detach();
      end.out.frames.clear();
    }
    client().session.attach(0);
    has_dropped_ = false;
  }

  void deliver(std::size_t from) {
    std::deque<Frame>& frames = ends_.at(from).out.frames;
    if (frames.empty()) return;
    const Frame frame = std::move(frames.front());
    frames.pop_front();
    End& to = ends_.at(1 - from);
    if (!to.session.connection()) {
      if (session_control_of(frame.header) != SessionControl::open) return reconnect();
      to.session.attach(0);
    }
    const Result<bool> is_for_caller = to.session.handle_frame(frame);
    if (!is_for_caller) return reconnect();
    if (!is_for_caller.value() || frame.header.type != FrameType::chunk || has_forged_) return;
    require(frame.header.sequence == to.received++ && frame.payload.bytes[0] == std::byte{1});
  }

  std::array<End, 2> ends_;
  bool has_dropped_ = false, has_forged_ = false;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Line line;
  for (std::size_t i = 0; i + 1 < size; i += 2) line.step(data[i], data[i + 1]);
  line.finish();
  return 0;
}
