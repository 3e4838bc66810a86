#include "comms/liveness/link_news.h"

#include <gmock/gmock.h>

#include "comms/joining/handshake.h"
#include "comms/payloads/long_payloads.h"
#include "comms/zmq/zmq_hub.h"
#include "tests/comms/example_frames.h"
#include "tests/comms/expect_frames.h"
#include "tests/comms/faulty_line.h"

namespace gossamer {
namespace {

class LinkNews : public testing::Test {
 protected:
  // Returns the first result that satisfies the condition, or else the last one.
  template <class Condition>
  static Result<Message> first_with(Transport& transport, Condition condition) {
    for (const auto deadline = soon();;) {
      auto received = transport.receive(in(5ms));
      if (condition(received) || Transport::Clock::now() > deadline) return received;
    }
  }

  const ZmqLimits limits_{.max_payload_bytes = 2 * kFirstPart, .linger = 0ms, .resume_timeout = 1h};
  const Frame long_frame_ = update_frame(1, 1, random_bytes(2 * kFirstPart, 1));
  const std::unique_ptr<Transport> server_ =
      make_zmq_server({.listen = "tcp://127.0.0.1:*", .limits = limits_});
};

TEST_F(LinkNews, PatienceCountsFromTheProgressOfAPayloadEitherWay) {
  for (const bool is_upload : {false, true}) {
    const auto client = make_zmq_client({.connect = server_->endpoint(), .limits = limits_});
    expect_sent(*client, 0, is_upload ? long_frame_ : encode_hello(1, 1, {}));
    if (!is_upload) {
      const auto hello = next_item(*server_);
      ASSERT_TRUE(hello.ok());
      EXPECT_FALSE(shows_payload_progress(client->receive(in(0ms))));
      expect_sent(*server_, hello.value().from, long_frame_);
    }
    const auto start = in(0ms);
    Handshake handshake({1}, 10s, start);
    handshake.hear(first_with(*client, shows_payload_progress), start + 9s);
    EXPECT_FALSE(handshake.is_out_of_patience(start + 18s, {}));
    EXPECT_TRUE(handshake.is_out_of_patience(start + 20s, {}));
  }
}

TEST_F(LinkNews, TheCauseOfSilencePassesThroughAHub) {
  FaultyLine line(server_->endpoint());
  line.go_down();
  const auto hub = make_zmq_hub(std::nullopt);
  hub->connect({.connect = line.endpoint(), .limits = limits_});
  Handshake handshake({1}, 10s, in(0ms));
  handshake.hear(first_with(*hub, [](const auto& received) { return !cause_in(received).empty(); }), in(0ms));
  EXPECT_THAT(handshake.silence("shard 0"), testing::HasSubstr("10 s (" + line.endpoint().substr(6) + ": "));
}

}  // namespace
}  // namespace gossamer
