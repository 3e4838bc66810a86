#include "server/driver/farewell.h"
#include "core/logging.h"

#include <gmock/gmock.h>

#include "comms/codec.h"
#include "comms/zmq/zmq_transport.h"
#include "tests/comms/slow_line.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;

class LastTransfers : public ::testing::Test {
 protected:
  static constexpr std::size_t kBytes = 2'000'000;
  static auto deadline() { return Transport::Clock::now() + 100s; }
  static Frame large(FrameType type) {
    return make_frame({.type = type}, SharedBytes::of(ByteBuffer(kBytes, std::byte{1})));
  }

  void connect(std::size_t bytes_per_second) {
    ZmqServerSettings listener;
    listener.listen = "tcp://127.0.0.1:0";
    listener.limits = limits_;
    server_ = make_zmq_server(listener);
    line_ = std::make_unique<SlowLine>(server_->endpoint(), bytes_per_second);
    ZmqClientSettings link;
    link.connect = line_->endpoint();
    link.limits = {.max_payload_bytes = kBytes, .heartbeat_interval = 20ms, .resume_timeout = 10s};
    client_ = make_zmq_client(link);
    connections_ = std::make_unique<Connections>(options_, *model_->layout, *server_,
                                                 Connections::Rules{.population = 1});
    ASSERT_TRUE(client_->send(0, encode_hello(0, 0, {options_.digest(), model_->layout->fingerprint()})));
    connections_->seat(std::get<Connections::Applicant>(connections_->take(server_->receive(deadline()))));
  }
  void end(const Farewell& farewell) {
    send_off(farewell, options_, *server_, *connections_);
    server_.reset();
  }
  bool client_gets(FrameType type) {
    while (const auto message = client_->receive(deadline())) {
      if (message.value().frame.header.type == type) return true;
    }
    return false;
  }

  ZmqLimits limits_{.max_payload_bytes = kBytes, .linger = 0ms, .resume_timeout = 10s};
  Options options_ = server_options({});
  std::shared_ptr<const Parameters> model_ = model_of({1});
  std::unique_ptr<Transport> server_, client_;
  std::unique_ptr<SlowLine> line_;
  std::unique_ptr<Connections> connections_;
};

TEST_F(LastTransfers, AFinalModelMayTakeLongerThanThePatienceAndShowsItsProgress) {
  limits_.progress_interval = 100ms;
  set_up_logging(0);
  ::testing::internal::CaptureStderr();
  connect(kBytes / 2);
  connections_->send(0, large(FrameType::state));
  send_off({{true, "rounds"}, 200ms}, options_, *server_, *connections_);
  line_->fall_silent();
  server_.reset();
  EXPECT_THAT(::testing::internal::GetCapturedStderr(), ::testing::ContainsRegex("sent [1-9][0-9]% of 2 MB"));
  EXPECT_TRUE(client_gets(FrameType::state));
}

TEST_F(LastTransfers, AFinalModelThatMakesNoProgressIsGivenUp) {
  limits_.heartbeat_timeout = 2s;
  limits_.crawl_timeout = 1ms;
  connect(kBytes / 200);
  connections_->send(0, large(FrameType::state));
  const auto limit = deadline();
  end({{true, "rounds"}, 200ms});
  EXPECT_LT(Transport::Clock::now(), limit);
}

TEST_F(LastTransfers, AFullInboxDoesNotHoldUpAStop) {
  limits_.queue_bytes = 1'000;
  connect(50 * kBytes);
  ASSERT_TRUE(client_->send(0, large(FrameType::update)));
  ASSERT_TRUE(client_->flush(deadline()));
  const auto limit = deadline();
  end({.end = {true, "signal"}, .patience = 101s, .is_brief = true});
  EXPECT_LT(Transport::Clock::now(), limit);
  EXPECT_TRUE(client_gets(FrameType::finish));
}

}  // namespace
}  // namespace gossamer
