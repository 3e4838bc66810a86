// Whatever bit changes on the line, each frame arrives once and in order, and no loss is reported.
// GOSSAMER_ALL_BITS=1 tries every bit of ZMTP's framing and every byte of the handshake.
#include <gmock/gmock.h>

#include <cstdlib>
#include <future>

#include "comms/payloads/long_payloads.h"
#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_transport.h"
#include "tests/comms/example_frames.h"
#include "tests/comms/expect_frames.h"
#include "tests/comms/faulty_line.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

bool tries_all_bits() { return std::getenv("GOSSAMER_ALL_BITS") != nullptr; }

// The parameter: with keys.
class Sessions : public testing::TestWithParam<bool> {
 protected:
  static constexpr std::size_t kMedium = 20'000, kLong = 2 * kFirstPart + 1000;

  Sessions() {
    keys_.fill(2);
    limits_.max_payload_bytes = kLong;
    limits_.heartbeat_interval = 10ms;
    limits_.resume_timeout = 1h;
  }

  void listen() {
    ZmqServerSettings settings;
    settings.listen = "tcp://127.0.0.1:*";
    settings.limits = limits_;
    if (GetParam()) settings.keys = {read_secret_key(keys_.server_secret()), keys_.clients(), 2};
    server_ = make_zmq_server(settings);
    line_ = std::make_unique<FaultyLine>(server_->endpoint());
  }

  void join() {
    ZmqClientSettings settings;
    settings.connect = line_->endpoint();
    settings.reconnect_min = 1ms;
    settings.limits = limits_;
    if (GetParam())
      settings.keys = {read_secret_key(keys_.client_secret(1)), read_public_key(keys_.server_public())};
    client_ = make_zmq_client(settings);
    greet();
  }

  void greet() {
    expect_sent(*client_, 0, encode_hello(1, 1, {}));
    auto hello = next_item(*server_);
    // Before a connection has a session, a damaged frame is a stranger's.
    while (!hello && hello.fault().kind == FaultKind::malformed && hello.fault().peer < 0)
      hello = next_item(*server_);
    ASSERT_TRUE(hello.ok()) << hello.fault().reason;
    ASSERT_EQ(hello.value().frame.header.type, FrameType::hello);
    rank_ = hello.value().from;
  }

  // Frames of these lengths go both ways at the same time.
  void exchange(const std::vector<std::size_t>& lengths) {
    std::vector<Frame> frames;
    for (const std::size_t length : lengths) {
      ++sent_;
      frames.push_back(update_frame(1, sent_, random_bytes(length, sent_)));
      expect_sent(*client_, 0, frames.back());
      expect_sent(*server_, rank_, frames.back());
    }
    for (Transport* end : {server_.get(), client_.get()}) {
      for (const Frame& frame : frames) {
        const auto message = next_item(*end);
        ASSERT_TRUE(message.ok()) << message.fault().reason;
        ASSERT_EQ(message.value().from, end == server_.get() ? rank_ : 0);
        ASSERT_EQ(message.value().frame.header, frame.header);
        ASSERT_TRUE(equal(message.value().frame.payload, frame.payload));
      }
    }
  }

  void exchange_until_flipped(const Flip& flip, const std::vector<std::size_t>& lengths) {
    SCOPED_TRACE(describe(flip));
    line_->flip(flip);
    while (!line_->has_flipped()) ASSERT_NO_FATAL_FAILURE(exchange(lengths));
    ASSERT_NO_FATAL_FAILURE(exchange({0}));
  }

  static std::string describe(const Flip& flip) {
    return std::string(flip.up ? "up" : "down") + ", part " + std::to_string(flip.part) + " of more than " +
           std::to_string(flip.longer_than) + " bytes, byte " + std::to_string(flip.byte) + ", mask " +
           std::to_string(flip.mask);
  }

  static Fault next_fault(Transport& end) {
    const auto item = next_item(end);
    return item ? Fault{FaultKind::failed, "a frame arrived"} : item.fault();
  }

  TemporaryFolder folder_;
  KeyFolder keys_{folder_ / "keys"};
  ZmqLimits limits_;
  std::unique_ptr<Transport> server_;
  std::unique_ptr<FaultyLine> line_;
  std::unique_ptr<Transport> client_;
  Rank rank_ = -1;
  std::uint64_t sent_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Zmq, Sessions, testing::Bool(),
                         [](const auto& tested) { return tested.param ? "with_keys" : "plain"; });

TEST_P(Sessions, RepairPayloadsAndTheirPieces) {
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  for (const bool up : {true, false}) {
    for (const int part : {0, 1, 2}) {  // a whole payload, a first part, a chunk
      const int before = line_->connections();
      ASSERT_NO_FATAL_FAILURE(exchange_until_flipped({up, kMedium, part, 7777, 0x10}, {kMedium, 3, kLong}));
      EXPECT_GT(line_->connections(), before);
    }
  }
}

// Stamps, headers, receipts, wants and heartbeats.
TEST_P(Sessions, RepairShortPartsAndTheirFraming) {
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  std::vector<std::pair<std::size_t, unsigned>> bits{{0, 1}, {0, 2}, {0, 4}, {1, 1}, {1, 0x20}, {30, 8}};
  for (unsigned mask = 2; tries_all_bits() && mask < 0x100; mask *= 2) {
    bits.emplace_back(0, mask);
    bits.emplace_back(1, mask);
  }
  for (const bool up : {true, false}) {
    for (int part = 0; part < (tries_all_bits() ? 9 : 3); ++part) {
      for (const auto& [byte, mask] : bits)
        ASSERT_NO_FATAL_FAILURE(exchange_until_flipped({up, 0, part, byte, mask}, {0, 40, 1000}));
    }
  }
}

// Heartbeats alone would take hours to fill what libzmq then waits for.
TEST_P(Sessions, RepairALengthThatHasGrown) {
  limits_.heartbeat_interval = 100ms;
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  for (const bool up : {true, false})
    ASSERT_NO_FATAL_FAILURE(exchange_until_flipped({up, kMedium, 0, 6, 2}, {kMedium}));
}

TEST_P(Sessions, BeginInSpiteOfADamagedHandshake) {
  listen();
  limits_.heartbeat_timeout = 2s;  // the client's way out of a handshake that stands still
  for (const bool up : {true, false}) {
    for (int part = 0; part < 4; ++part) {
      for (std::size_t byte = 0; byte < 64; ++byte) {
        // A letter of the mechanism's name in the greeting, and the flags of the session's first frames.
        if (!tries_all_bits() && byte != 13 && (byte != 0 || part < 2)) continue;
        const Flip flip{up, 0, part, byte, 1U << (byte % 8)};
        SCOPED_TRACE(describe(flip));
        line_->flip(flip);
        ASSERT_NO_FATAL_FAILURE(join());
        do {
          ASSERT_NO_FATAL_FAILURE(exchange({10}));
        } while (!line_->has_flipped());
        ASSERT_NO_FATAL_FAILURE(exchange({10}));
        client_.reset();
        server_->disconnect(rank_);
        ASSERT_EQ(next_fault(*server_).kind, FaultKind::disconnected);
      }
    }
  }
}

TEST_P(Sessions, GoOnAfterABrokenConnection) {
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  for (const std::int64_t bytes : {10'000, 300'000, 900'000}) {
    const int before = line_->connections();
    line_->break_after(bytes);
    ASSERT_NO_FATAL_FAILURE(exchange({kMedium, kLong, 0}));
    EXPECT_GT(line_->connections(), before);
  }
  EXPECT_TRUE(client_->flush(soon()).ok());
  EXPECT_TRUE(server_->flush(soon()).ok());
}

TEST_P(Sessions, EndIfAMessageNeverArrivesWhole) {
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  ASSERT_NO_FATAL_FAILURE(exchange({10}));
  line_->flip({true, kMedium, 0, 500, 1, true});
  expect_sent(*client_, 0, update_frame(1, 1, random_bytes(kMedium, 1)));
  Fault fault = next_fault(*server_);
  if (fault.kind == FaultKind::malformed) fault = next_fault(*server_);
  EXPECT_EQ(fault.kind, FaultKind::disconnected) << fault.reason;
  EXPECT_EQ(fault.peer, rank_);
  EXPECT_EQ(next_fault(*client_).kind, FaultKind::disconnected);
}

TEST_P(Sessions, EndIfTheLineStaysDown) {
  limits_.resume_timeout = 50ms;
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  line_->go_down();
  const Fault fault = next_fault(*server_);
  EXPECT_EQ(fault.kind, FaultKind::disconnected);
  EXPECT_EQ(fault.peer, rank_);
  EXPECT_THAT(fault.reason, testing::HasSubstr("connection from 127.0.0.1 was lost"));
  EXPECT_EQ(next_fault(*client_).kind, FaultKind::disconnected);
}

TEST_P(Sessions, OfANeededClientLastForTheWholeTimeout) {
  limits_.resume_timeout = 1ms;
  limits_.heartbeat_timeout = 1s;
  limits_.needed.kind = NeededPeers::Kind::shard;
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  const auto earliest = in(1s);
  line_->go_down();
  EXPECT_EQ(next_fault(GetParam() ? *server_ : *client_).kind, FaultKind::disconnected);
  EXPECT_GE(Transport::Clock::now(), earliest);
}

TEST_P(Sessions, EndAtOnceIfOneEndCloses) {
  limits_.heartbeat_interval = 1h;  // a connection that is closed with bytes unread may lose its last ones
  listen();
  ASSERT_NO_FATAL_FAILURE(join());
  ASSERT_NO_FATAL_FAILURE(exchange({10}));
  server_->disconnect(rank_);
  EXPECT_EQ(next_fault(*server_).kind, FaultKind::disconnected);
  EXPECT_EQ(next_fault(*client_).kind, FaultKind::disconnected);
  const Rank first = rank_;
  ASSERT_NO_FATAL_FAILURE(greet());
  EXPECT_GT(rank_, first);
  ASSERT_NO_FATAL_FAILURE(exchange({10}));
  ASSERT_TRUE(client_->flush(soon()).ok() && server_->flush(soon()).ok());
  client_.reset();
  EXPECT_EQ(next_fault(*server_).kind, FaultKind::disconnected);
}

// libzmq drops what it has not read from an ipc:// connection whose other end has closed.
TEST(SessionEnd, ABusyServerHearsAClientsLastWords) {
  constexpr Round kFrames = 100;
  const TemporaryFolder folder;
  ZmqServerSettings listening;
  listening.listen = "ipc://" + (folder.path() / "socket").string();
  listening.limits.max_payload_bytes = 100;
  listening.limits.queue_frames = 1;
  listening.limits.resume_timeout = 1s;
  const auto server = make_zmq_server(listening);
  ZmqClientSettings connecting;
  connecting.connect = listening.listen;
  connecting.limits.max_payload_bytes = 100;
  connecting.limits.resume_timeout = connecting.limits.linger = 1min;
  auto client = make_zmq_client(connecting);
  expect_sent(*client, 0, encode_hello(1, 1, {}));
  const auto hello = next_item(*server);
  ASSERT_TRUE(hello.ok());
  expect_sent(*server, hello.value().from, update_frame(1, 0, {}));
  ASSERT_TRUE(next_item(*client).ok());

  for (Round round = 1; round <= kFrames; ++round) expect_sent(*client, 0, update_frame(1, round, {}));
  const auto closed = std::async(std::launch::async, [&] { client.reset(); });
  EXPECT_EQ(closed.wait_for(200ms), std::future_status::timeout);
  for (Round round = 1; round <= kFrames; ++round) ASSERT_TRUE(next_item(*server).ok()) << round;
  const auto loss = next_item(*server);
  ASSERT_FALSE(loss.ok());
  EXPECT_EQ(loss.fault().code, FailureCode::closed);
  EXPECT_EQ(closed.wait_for(50s), std::future_status::ready);
}

}  // namespace
}  // namespace gossamer
