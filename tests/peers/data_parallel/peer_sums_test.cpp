#include "peers/data_parallel/peer_sums.h"

#include <gmock/gmock.h>
#include <unistd.h>

#include <future>

#include "engine/settings/configuration.h"

namespace gossamer {
namespace {

using namespace std::chrono_literals;

// Peer 0 has sent its state, and peer 1 has its link but has not read from it.
class LeavingPeers : public ::testing::Test {
 protected:
  void send_state(std::chrono::milliseconds timeout) {
    open(0, timeout);
    open(1, 600s);
    const std::jthread giver([&] {
      while (!peers_[0]->is_at_rest()) peers_[0]->advance();
    });
    while (!is_asked_) peers_[1]->advance();
    has_paused_.set_value();
  }

  std::future<void> leave() {
    return std::async(std::launch::async, [&] { peers_[0]->leave("done"); });
  }

  void open(std::size_t id, std::chrono::milliseconds timeout) {
    const std::string address = "tcp://127." + std::to_string(1 + getpid() / 256 % 250) + '.' +
                                std::to_string(getpid() % 256) + ".1:15553";
    Options& options = options_.emplace_back(full_schema());
    options.set("client.id", std::to_string(id));
    options.set("data.clients", "2");
    options.set("topology.name", "ring");
    options.set("topology.min_peers", "1");
    options.set("server.connect", address);
    options.set("client.listen", "tcp://127.0.0.1:*");
    PeerSums::Settings settings{"", {Options(full_schema()), 600s, {}}, id == 1};
    settings.meeting.server.listen = address;
    settings.meeting.server.limits.max_payload_bytes = membership::kMostMessageBytes;
    settings.meeting.server.limits.heartbeat_interval = 100ms;
    settings.meeting.server.limits.heartbeat_timeout = timeout;
    const auto read_state = [this] {
      is_asked_ = true;
      has_paused_.get_future().wait();
      return FloatBuffer{4, 2};
    };
    peers_.at(id).emplace(options, PeerSums::Layouts{}, settings,
                          PeerSums::Callbacks{read_state, [] { return true; }});
  }

  std::deque<Options> options_;
  std::array<std::optional<PeerSums>, 2> peers_;
  std::atomic<bool> is_asked_ = false;
  std::promise<void> has_paused_;
};

TEST_F(LeavingPeers, TheSenderOfAStateStaysUntilItHasArrived) {
  send_state(600s);
  auto left = leave();
  ASSERT_EQ(left.wait_for(1200ms), std::future_status::timeout);
  ElasticAllReduce::Outcome outcome;
  while (outcome.index() == 0) outcome = peers_[1]->advance();
  EXPECT_THAT(std::get<ElasticAllReduce::Adopted>(outcome).state, ::testing::ElementsAre(4, 2));
  EXPECT_EQ(left.wait_for(60s), std::future_status::ready);
}

TEST_F(LeavingPeers, ItDoesNotWaitForAPeerThatIsGone) {
  send_state(600s);
  auto left = leave();
  peers_[1]->leave("interrupted");
  EXPECT_EQ(left.wait_for(60s), std::future_status::ready);
}

TEST_F(LeavingPeers, ItDoesNotWaitForEver) {
  send_state(2s);
  EXPECT_EQ(leave().wait_for(60s), std::future_status::ready);
}

}  // namespace
}  // namespace gossamer
